// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/certificate.hpp"

#include <gmock/gmock.h>

#include "tests/unit/checkers/tls_server.hpp"

namespace lvs::proxy {
namespace {

std::string refusal_of(const std::string& pem) {
    const auto read = tls::read_certificate(pem);
    return read ? "" : to_string(read.error());
}

TEST(CertificateFile, MayHaveItsKeyBeforeOrBehindTheChain) {
    const auto [chain, key] = checkers::make_chain(checkers::make_authority("root", 30), 30);
    EXPECT_EQ(refusal_of(chain + key), "");
    EXPECT_EQ(refusal_of(key + chain), "");
}

TEST(CertificateFile, NeedsItsOwnKey) {
    const auto certificate = checkers::make_certificate(-1, 30).certificate;
    for (const auto& key : {checkers::make_certificate(-1, 30).key, checkers::make_ed25519_key()})
        EXPECT_THAT(refusal_of(certificate + key), testing::HasSubstr("does not belong to the first certificate"));
}

TEST(CertificateFile, IsRefusedIfALineOfItsChainIsMissing) {
    auto [chain, key] = checkers::make_chain(checkers::make_authority("root", 30), 30);
    const auto line = chain.find('\n', chain.rfind("-----BEGIN")) + 1;
    chain.erase(line, chain.find('\n', line) + 1 - line);
    EXPECT_THAT(refusal_of(key + chain), testing::HasSubstr("a certificate of the chain is damaged"));
}

TEST(CertificateFile, HasItsCommonNameOnlyIfItHasNoDnsName) {
    const auto names_of = [](const checkers::Pem& pem) {
        return tls::read_certificate(pem.certificate + pem.key)->info.names;
    };
    EXPECT_THAT(names_of(checkers::make_certificate(-1, 30)), testing::ElementsAre("www.example.org"));
    EXPECT_THAT(names_of(checkers::make_authority("A.example.org", 30)), testing::ElementsAre("a.example.org"));
    EXPECT_THAT(names_of(checkers::make_authority("no host", 30)), testing::IsEmpty());
}

TEST(Ciphers, EachWordMustNameOne) {
    EXPECT_EQ(cipher_fault(model::TlsSettings{}.ciphers), "");
    EXPECT_EQ(cipher_fault("HIGH:!aNULL:!RC4:@STRENGTH"), "");
    EXPECT_THAT(cipher_fault("ECDHE+AESGCM:ECDHE-RSA-AES129-SHA"), testing::HasSubstr("AES129"));
    EXPECT_THAT(cipher_fault("ECDHE:TLS_AES_128_GCM_SHA256"), testing::HasSubstr("TLS_AES_128_GCM_SHA256"));
    EXPECT_THAT(cipher_fault("ECDHE:!ECDHE"), testing::HasSubstr("leaves no cipher"));
}

}  // namespace
}  // namespace lvs::proxy

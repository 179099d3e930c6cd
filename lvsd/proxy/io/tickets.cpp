// SPDX-License-Identifier: GPL-2.0-or-later
#include "lvsd/proxy/io/tickets.hpp"

#include <openssl/core_names.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <bit>

#include "lvsd/base/base.hpp"
#include "lvsd/base/hash.hpp"

namespace lvs::proxy {
namespace {

constexpr int kTicketName = 16, kTicketIv = 16;  // bytes
constexpr long kSessionSeconds = 7200;           // lvsd keeps a key longer than this (director/tls/ticket_keys.hpp)

int tickets_index() {
    static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
    return index;
}

std::array<unsigned char, 32> derive(const std::string& secret, unsigned char purpose) {
    std::array<unsigned char, 32> out{};
    LVS_ASSERT(HMAC(EVP_sha256(), secret.data(), static_cast<int>(secret.size()), &purpose, 1, out.data(), nullptr));
    return out;
}

}  // namespace

void Tickets::prepare(SSL_CTX* context) {
    SSL_CTX_set_timeout(context, kSessionSeconds);
    SSL_CTX_set_num_tickets(context, 1);  // a client of HTTP/2 needs one connection, and that brings the next ticket
    SSL_CTX_set_tlsext_ticket_key_evp_cb(context, on_ticket);
}

void Tickets::set_secrets(const std::vector<std::string>& secrets) {
    if (secrets.empty()) return;
    LVS_ASSERT(OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr) == 1);  // the sandbox cannot open that file
    if (!keys_.empty()) OPENSSL_cleanse(keys_.data(), keys_.size() * sizeof(Key));
    keys_.clear();
    keys_.reserve(secrets.size());
    for (const auto& secret : secrets)
        keys_.push_back({derive(secret, 1), derive(secret, 2), derive(secret, 3)});
}

void Tickets::attach(SSL* connection, const std::string& service, std::uint64_t policy) const {
    const auto context = std::bit_cast<std::array<unsigned char, 8>>(hash_of(service) + policy);
    SSL_set_session_id_context(connection, context.data(), context.size());
    SSL_set_ex_data(connection, tickets_index(), const_cast<Tickets*>(this));
    if (keys_.empty()) SSL_set_options(connection, SSL_OP_NO_TICKET);
}

// Returns -1 after an error, 0 without a key, 1 for success, and 2 if the client should also get a new ticket.
int Tickets::on_ticket(SSL* connection, unsigned char* name, unsigned char* iv, EVP_CIPHER_CTX* cipher,
                       EVP_MAC_CTX* mac, int encrypts) {
    static const EVP_CIPHER* const aes = EVP_CIPHER_fetch(nullptr, "AES-256-CBC", nullptr);
    const auto* self = static_cast<const Tickets*>(SSL_get_ex_data(connection, tickets_index()));
    if (self == nullptr) return 0;

    const auto has_name = [name](const Key& key) { return std::equal(name, name + kTicketName, key.name.begin()); };
    const auto key = encrypts != 0 ? self->keys_.begin() : std::ranges::find_if(self->keys_, has_name);
    if (key == self->keys_.end()) return 0;
    if (encrypts != 0) {
        std::copy_n(key->name.begin(), kTicketName, name);
        if (RAND_bytes(iv, kTicketIv) != 1) return -1;
    }

    char digest[] = "SHA256";
    const std::array parameters{OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                OSSL_PARAM_construct_end()};
    if (EVP_MAC_init(mac, key->mac.data(), key->mac.size(), parameters.data()) != 1 ||
        EVP_CipherInit_ex(cipher, aes, nullptr, key->cipher.data(), iv, encrypts) != 1)
        return -1;

    // A client of TLS 1.3 uses each ticket only once.
    return encrypts == 0 && (key != self->keys_.begin() || SSL_version(connection) >= TLS1_3_VERSION) ? 2 : 1;
}

}  // namespace lvs::proxy

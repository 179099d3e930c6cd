#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# OpenSSL 3.0: d2i_X509() of a certificate with a key of P-256, as a TLS client calls it in every full handshake.
# One would guess: parsing 300 bytes is cheap beside checking the signature on them.
# What happens: the parsing takes longer. Nearly all of it is spent on the public key, for which OpenSSL builds a list of decoders
# each time. In a library context without algorithms the same call succeeds in a fraction of the time, and leaves the key out.
# Source: x509_pubkey_ex_d2i_ex() in crypto/x509/x_pubkey.c.
. "$(dirname "$0")/lib.bash"

packages libssl-dev=3.0.22-1~deb12u2 libssl3=3.0.22-1~deb12u2 tcc=0.9.27+git20200814.62c30a4a-1 libc6-dev=2.36-9+deb12u15
cat > "$root/cost.c" <<'PROGRAM'
#include <openssl/provider.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <time.h>

static unsigned char *der;
static int size;

static clock_t parse(OSSL_LIB_CTX *library)
{
    const unsigned char *at = der;
    OSSL_LIB_CTX *before = OSSL_LIB_CTX_set0_default(library);
    clock_t begin = clock();
    X509 *parsed = d2i_X509(NULL, &at, size);
    clock_t took = clock() - begin;

    if (!parsed)
        exit(1);
    X509_free(parsed);
    OSSL_LIB_CTX_set0_default(before);
    return took;
}

int main(void)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    OSSL_LIB_CTX *empty = OSSL_LIB_CTX_new();
    X509 *made = X509_new();
    long whole = 0, keyless = 0, signature = 0;

    OSSL_PROVIDER_load(empty, "null");
    X509_gmtime_adj(X509_getm_notBefore(made), 0);
    X509_gmtime_adj(X509_getm_notAfter(made), 60);
    X509_set_pubkey(made, key);
    X509_sign(made, key, EVP_sha256());
    size = i2d_X509(made, &der);
    for (int i = 0; i < 1000; i++) {
        clock_t begin = clock();

        if (X509_verify(made, key) != 1)
            return 1;
        signature += clock() - begin;
        whole += parse(OSSL_LIB_CTX_get0_global_default());
        keyless += parse(empty);
    }
    printf("microseconds: signature %ld, parsing %ld, without the key %ld\n", signature / 1000, whole / 1000, keyless / 1000);
    printf("parsing takes %s than the signature\n", whole > signature ? "longer" : "less");
    printf("without the key it takes %s than a fifth\n", 5 * keyless < whole ? "less" : "more");
    return 0;
}
PROGRAM
inside <<'SCRIPT'
tcc -o /cost /cost.c -lcrypto
/cost
SCRIPT

expect "parsing a certificate takes longer than checking its signature" '^parsing takes longer'
expect "the key is more than four fifths of that" '^without the key it takes less'

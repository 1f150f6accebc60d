"""Pieces of OpenSSL's configuration file."""


SUITE_128, SUITE_256 = "TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"
CONFIGURATION = "openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\n"
ONLY_256 = f"Ciphersuites = {SUITE_256}\nCipherString = ECDHE+AES256:ECDHE+CHACHA20\n"
ONLY_TLS13 = "MinProtocol = TLSv1.3\n"

/*
 * Which addresses this server's web server gives to nodes as their `deploy_server`, in place of the one that confluent names.
 *
 * The answer that has the address needs a node's key, so it is read from the configuration of Apache and nginx: the last address
 * of each line that mentions deploy_server. That also finds rules that differ from the examples. A rule that replaces an
 * address which this server does not have never applies, and is skipped. It blocks on the disk.
 */
#ifndef CHECK_WEB_CONFIG_H
#define CHECK_WEB_CONFIG_H

#include "identity/floating.h"

/* root is "" except in tests. Files that can't be read are skipped, and so are those of a web server that another has replaced. */
void web_config_read(struct floating *ret, const char *root);

#endif

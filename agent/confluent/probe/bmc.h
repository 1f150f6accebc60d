/*
 * Where confluent contacts the BMC of a node, and to which subnet an address is taken to belong.
 */
#ifndef PROBE_BMC_H
#define PROBE_BMC_H

#include <stdint.h>

#include "probe/resolver.h"

#define BMC_HOST_MAX   255
#define BMC_SUBNET_MAX 80

struct db;

struct bmc_endpoint {
	char *host; /* a name or an address, without brackets */
	int port;
	bool ipmi;	 /* else TCP */
	unsigned prefix; /* the length that the attribute has after a slash; 0: none */
};

/* Reads hardwaremanagement.manager and .method. False: there is nothing to probe. Otherwise the caller frees ret->host. */
bool bmc_endpoint_parse(const char *manager, const char *method, struct bmc_endpoint *ret);
bool bmc_endpoint_of(const struct db *db, uint32_t node, struct bmc_endpoint *ret);

/* Without a prefix length the subnet is a guess. One that is too small costs some probes; one that is too large hides the loss
 * of a VLAN. So the narrow guess divides the BMCs, and the usual one names them where it fits. */
enum bmc_guess { BMC_NARROW, BMC_USUAL };

/* Writes "10.1.3.0/24". */
void bmc_subnet(const struct bmc_endpoint *endpoint, const struct host *addresses,
	enum bmc_guess guess, char ret[BMC_SUBNET_MAX]);

#endif

/*
 * Real etcd processes on loopback ports, in a temporary folder, for tests: the program named by the
 * environment variable ETCD, or the second one named by ETCD_35.
 */
#ifndef TESTS_UNIT_ETCD_ETCD_SERVER_H
#define TESTS_UNIT_ETCD_ETCD_SERVER_H

#include <stddef.h>
#include <stdio.h>
#include <sys/types.h>

#include "tests/lib/suite.h"

struct server {
	pid_t pid; /* 0: not running */
	int client_port, peer_port;
	char name[32];
	char url[64];
	char data[192]; /* folder */
	char log[192];
	char cluster[512];	/* --initial-cluster */
	const char *option[12]; /* more options and their values, then NULL */
};

/* The nth program to test with, or NULL. */
const char *server_program(size_t n);
/* n servers of one cluster, not started; folder is made. */
void server_init(struct server *servers, size_t n);
/* The folder with all data. */
const char *server_folder(void);
/* Clients use TLS. Add options that name certificates. */
void server_use_tls(struct server *server);
/* Starts the servers and waits until each answers /version, which takes a majority, or, under TLS,
 * accepts connections. */
void server_start(struct server *servers, size_t n, const char *program);
/* SIGKILL or SIGTERM, and waits for the end. */
void server_stop(struct server *server, int signal);
/* Copies the data to, or back from, a second folder. The server must not run. */
void server_save(struct server *server);
void server_restore(struct server *server);
/* Makes the next start create a new cluster at the same client URL. */
void server_replace(struct server *server);
/* Kills the servers and removes the folder. */
void server_done(struct server *servers, size_t n);

/* Runs a program, which must succeed. */
void server_run(const char *const argv[]);

/* Like SUITE_MAIN(); skips the tests, with a message, if there is no etcd. */
#define SERVER_MAIN(make_suite)                                                                    \
	int main(void)                                                                             \
	{                                                                                          \
		if (!server_program(0)) {                                                          \
			puts("SKIP: no etcd to test with (environment variable ETCD)");            \
			return 77;                                                                 \
		}                                                                                  \
		return suite_run(make_suite);                                                      \
	}

#endif

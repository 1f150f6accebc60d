/*
 * `collectived --inspect`: the process that reads confluent's files and tries its ports. The agent does neither itself,
 * because the files may be on an NFS server that does not answer (check/inspector.h). It changes nothing,
 * except that it removes a damaged cache of confluent (inspect_start.c).
 *
 * It reads an order from standard input, and prints a report. Both are JSON.
 *
 *     name, files, etc, keys   this member; hardware.files; hardware.folder; the folder with confluent's master key
 *     address                  the one at which the other members reach this one
 *     seconds                  the time after which the process is ended
 *     serves                   a confluent is set up here
 *     full                     also ask the services, and test the units
 *     builtin                  the collective uses the built-in etcd
 *     members                  the names of all members; without them, published keys of others are not reported
 *     opened                   from an earlier report: these SSH keys need not be opened again
 *     folders, entries         list these folders, "" for the top, with at most so many entries in all
 *     names                    only resolve these, and report them as `addresses` (check/resolver.h)
 *     start, stamp             only test confluent's next start, unless its files still have that `stamp` of an earlier report.
 *                              `rehearsed` says that it was tested, and `discarded` names the damaged files of its cache
 *
 * An order with `folders` but without `full` asks for the listings only. The report:
 *
 *     folder, deploys          the folder exists; it has a UUID of the site, or a profile
 *     uuid, site               that UUID; a checksum of the files that nodes trust
 *     pyghmi                   its version
 *     ipxe, image              the profiles that have a boot.ipxe, and those that have a boot.img
 *     diskless                 {PROFILE:true,…} for those that install nothing
 *     named, floats            the addresses that the web server gives to nodes; keepalived moves one of them
 *     unheld                   it gives them such an address, but no keepalived that runs here could take it
 *     rejected                 nodes accept the web server's certificate at none of its addresses
 *     problems                 {"ssh_key":"/etc/confluent/ssh/ca does not open …",…}
 *     listings                 {"public/os":{"alma9":"d51c0…",…},…}, without folders that have too many entries
 *
 * An entry of a listing is a letter (d: folder, f: file, l: link, o: other) and a checksum of all that is in or below
 * it, or INSPECT_UNREADABLE. In names, '%' and all bytes that can't be printed are written as %XX.
 */
#ifndef CHECK_INSPECT_H
#define CHECK_INSPECT_H

#define INSPECT_UNREADABLE "?"

/* Returns the exit status. */
int inspect_run(void);

#endif

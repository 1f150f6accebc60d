# shellcheck shell=sh
# What parts.sh changes in the source of etcd: the fixes of later releases that can reach the built-in etcd.
#
# Left out, up to the release that `pins` names as reviewed: all about etcd's users and roles, revocation lists and
# --force-new-cluster, which the agent does not use, and the update of a learner's address, which it avoids.

# only_line FILE PATTERN
only_line() {
	[ "$(grep -c "$2" "$1")" = 1 ] || die "$1 has changed: adapt patch-etcd.sh, or remove the patch if etcd has the fix"
}

# insert_line FILE PATTERN CODE: adds a line of Go before the only line that matches.
insert_line() {
	only_line "$1" "$2"
	sed -i "/$2/i $3 // changed for collective" "$1"
}

# sync_folder FOLDER FAILURE: a statement of Go that syncs the folder, and runs FAILURE with `err` if it can't.
sync_folder() {
	echo "{ d, err := os.Open($1); if err == nil { err = d.Sync(); d.Close() }; if err != nil { $2 } }"
}

# 3.5.37: etcd gives the streams between its members their timeouts by Transport.Dial, which Go ignores because DialContext
# is set, too. A stream then outlasts a cut of the network, and is silent until TCP's next retransmission.
patch_streams() {
	insert_line client/pkg/transport/timeout_transport.go '^	tr\.Dial = ' 'tr.DialContext = nil'
}

# 3.5.33: a client can hold a connection for ever, before its TLS handshake (GHSA-6vch-q96h-7gc3) or its first request. The
# peer port reads a request about a lease, and its answer, into memory whatever their size.
patch_limits() {
	listener=client/pkg/transport/listener_tls.go
	! grep -q SetDeadline "$listener" || die "$listener has a deadline now: remove patch_limits"
	insert_line "$listener" '^	"sync"$' '"time"'
	insert_line "$listener" 'herr := tlsConn\.Handshake()$' 'conn.SetDeadline(time.Now().Add(10 * time.Second))'
	insert_line "$listener" 'delete(pending, conn)$' 'conn.SetDeadline(time.Time{})'

	insert_line server/embed/serve.go '^	"sync"$' '"time"'
	insert_line server/embed/serve.go 'return http2\.ConfigureServer(srv' 'srv.ReadHeaderTimeout = 5 * time.Minute'

	leases=server/lease/leasehttp/http.go
	insert_line "$leases" 'ioutil\.ReadAll(r\.Body)' 'r.Body = http.MaxBytesReader(w, r.Body, 64<<10)'
	insert_line "$leases" 'ioutil\.ReadAll(resp\.Body)' 'resp.Body = http.MaxBytesReader(nil, resp.Body, 100<<20)'
}

# A power cut can undo a rename whose folder was not synced.
# 3.5.35 (issue 22340): a voter then panics, because its log names a snapshot that it has received and lost.
# 3.5.37 (issue 22998): it has the database of before a defragmentation, without the later writes.
patch_renames() {
	received=server/etcdserver/api/snap/db.go
	! grep -q fsyncDir "$received" || die "$received syncs its folder now: remove that part of patch_renames"
	insert_line "$received" '^		return n, nil$' "$(sync_folder s.dir 'return n, err')"
	insert_line "$received" '^	s\.lg\.Info($' "$(sync_folder s.dir 'return n, err')"

	backend=server/mvcc/backend/backend.go
	! grep -q fsyncDir "$backend" || die "$backend syncs its folder now: remove that part of patch_renames"
	insert_line "$backend" 'b\.db, err = bolt\.Open(dbp' \
		"$(sync_folder 'filepath.Dir(dbp)' 'b.lg.Fatal("failed to sync the folder", zap.Error(err))')"
}

# 3.5.37: a leader that has stalled and was replaced holds each renewal of a lease for 7 s, so that the lease can end.
# 3.5.36: a leader that has removed itself, and left one voter, answers linearizable reads from its own data.
patch_former_leaders() {
	only_line server/etcdserver/server.go '^func (s \*EtcdServer) ensureLeadership() bool {$'
	sed -i '/^func (s \*EtcdServer) ensureLeadership() bool {$/,/^}$/{
		/context\.WithTimeout/i if s.raftStatus().Lead != uint64(s.ID()) { return false } // changed for collective
	}' server/etcdserver/server.go

	only_line raft/raft.go 'if r\.prs\.IsSingleton() {$'
	sed -i 's|if \(r\.prs\.IsSingleton()\) {$|if _, votes := r.prs.Voters[0][r.id]; votes \&\& \1 { // changed for collective|' \
		raft/raft.go
}

# patch_etcd FOLDER
patch_etcd() (
	cd "$1" || exit
	patch_streams
	patch_limits
	patch_renames
	patch_former_leaders
)

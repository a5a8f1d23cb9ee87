//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// database is Debian's PostgreSQL on a machine. It listens only on a socket in its folder.
type database struct {
	m             *machine
	programs, dir string
}

// postgres makes an empty database and starts it.
func (t *runner) postgres(m *machine) *database {
	found := t.glob("/usr/lib/postgresql/*/bin/initdb")
	if len(found) == 0 {
		t.fail("PostgreSQL is missing; try: scripts/setup.sh lab")
	}
	d := &database{m: m, programs: filepath.Dir(found[len(found)-1]), dir: m.state() + ".postgres"}
	t.tool("", "install", "-d", "-m", "700", "-o", "postgres", d.dir)
	d.run("", "initdb", "--no-sync", "--locale=C", "--encoding=UTF8")
	d.run("", "pg_ctl", "start", "-l", filepath.Join(d.dir, "log"), "-o", "-c listen_addresses= -c dynamic_shared_memory_type=mmap -k "+d.dir)
	return d
}

// run gives each program an IPC namespace, so that a server that is killed leaves no shared memory behind.
func (d *database) run(input, program string, args ...string) string {
	return d.m.t.tool(input, "ip", slices.Concat([]string{
		"netns", "exec", d.m.name, "unshare", "--ipc", "setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups",
		"env", "-i", "-C", d.dir, "PGDATA=" + d.dir, "PGHOST=" + d.dir, filepath.Join(d.programs, program),
	}, args)...)
}

func (d *database) sql(text string) string {
	return strings.TrimSpace(d.run(text, "psql", "-XAtq", "-v", "ON_ERROR_STOP=1"))
}

func (d *database) load(dump string) {
	text, err := os.ReadFile(dump)
	d.m.t.check(err)
	d.sql(string(text))
}

func (d *database) addOrders(count int) {
	d.sql(fmt.Sprintf(`insert into orders (note, photo) select E'Grüße\t' || random(), sha256(random()::text::bytea) from generate_series(1, %d)`, count))
}

// orders returns the number of rows and a hash of them all.
func (d *database) orders() string {
	return d.sql("select count(*), md5(string_agg(orders::text, ',' order by id)) from orders")
}

func (d *database) stop() { d.run("", "pg_ctl", "stop", "-m", "immediate") }

//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// badDay loses a server and the only controller. The office is behind a router, and the
// store is at a second site that has a public address.
func badDay() scenario {
	return scenario{
		id: "bad-day", about: "a server and all controllers are destroyed, and files, database and mesh come back; full disks", limit: 10 * time.Minute,
		run: func(t *runner) {
			at := func(name ...string) string { return filepath.Join(t.dir, filepath.Join(name...)) }
			// A node sees only the mounts that were there when it started.
			smallStore := t.smallDisk("small-store")
			smallTarget := t.smallDisk("small-target")
			c1 := t.found("c1")
			office := t.router("office", PortRestricted).lan
			admin := t.technician(c1, "admin", office)
			server := t.enrol(c1, "server", office)
			spare := t.enrol(c1, "spare", office)
			nas := t.enrol(c1, "nas", t.internet())
			nas.up("--public", nas.address+":41820")
			for _, m := range []*machine{admin, server, spare} {
				m.up()
			}
			for _, name := range []string{"nas", "server", "spare"} {
				admin.reaches(name, verbTime, "directly", path.direct)
			}
			t.tool("", "mv", filepath.Join(c1.state(), "recovery.txt"), at("recovery.txt"))

			files := at("files")
			for n := range 50 {
				t.randomFile(filepath.Join(files, fmt.Sprint("folder ", n%5), fmt.Sprint("file-", n)), t.rand.IntN(200_000))
			}
			db := t.postgres(server)
			db.sql("create table orders (id serial primary key, note text, photo bytea)")
			db.addOrders(5000)
			admin.must("snapshots", "stores", "add", "offsite", "--on", "nas", "--dir", at("store"))
			admin.must("snapshots", "plans", "add", "shop", "server", "--store", "offsite", "--every", "* * * * *", "--path", files,
				"--dump", "shop.sql=runuser -u postgres -- pg_dump -h "+db.dir+" postgres",
				"--before", fmt.Sprintf("test ! -e %s || touch %s/late", at("changed"), files))
			admin.backUp("server")
			repository := admin.backupRow("server").Location
			changed := time.Now()
			admin.must("snapshots", "plans", "set", "shop")
			t.until(2*time.Minute, "the controller has backed itself up since", func() bool {
				copies := t.glob(at("store", "controllers", "*.age"))
				return len(copies) > 0 && filepath.Base(copies[len(copies)-1]) > changed.UTC().Format("2006-01-02T150405Z")
			})

			c1.stop()
			db.addOrders(100)
			t.randomFile(filepath.Join(files, "folder 0", "file-0"), 1000)
			t.check(os.WriteFile(at("changed"), nil, 0o600)) // only a backup that begins from now on has the file late
			t.figure("scheduled_backup", t.until(3*time.Minute, "a scheduled backup is made without a controller", func() bool {
				t.pause(3 * time.Second)
				_, err := admin.try("snapshots", "files", "server", files+"/late")
				return err == nil
			}))

			hashes := t.hashes(files)
			rows := db.orders()
			if !strings.HasPrefix(rows, "5100|") || strings.Count(hashes, "\n") != 51 {
				t.fail("the server holds the rows %s and the files\n%s", rows, hashes)
			}
			server.crash()
			server.silence()
			db.stop()
			t.check(errors.Join(os.RemoveAll(server.state()), os.RemoveAll(files), os.RemoveAll(db.dir), os.RemoveAll(c1.state())))
			t.say("the server and the controller are gone, with their disks")

			began := time.Now()
			admin.patiently("snapshots", "restore", "server", "--to", "spare:"+at("restored"))
			t.figure("restore", time.Since(began))
			t.sameHashes(hashes, at("restored", files))
			fresh := t.postgres(spare)
			fresh.load(at("restored", "shop.sql"))
			if got := fresh.orders(); got != rows {
				t.fail("the restored database has the rows %s, and the lost one had %s", got, rows)
			}
			fresh.stop()
			t.say("the files are back by hash, and the database has its rows")

			admin.must("snapshots", "key", at("key.txt"))
			t.tool("", "age", "--decrypt", "-i", at("key.txt"), "-o", at("password"), filepath.Join(repository, "password.age"))
			for _, saved := range []string{files, "/shop.sql"} { // a dump is a snapshot of its own
				t.tool("", t.restic(), "-r", repository, "--password-file", at("password"), "--no-cache", "restore", "latest", "--path", saved, "--target", at("plain"))
			}
			t.sameHashes(hashes, at("plain", files))
			t.tool("", "cmp", at("plain", "shop.sql"), at("restored", "shop.sql"))
			t.say("age and plain restic have restored the same without warren")

			copies := t.glob(at("store", "controllers", "*.age"))
			c1.must("restore", copies[len(copies)-1], "--recovery-key", at("recovery.txt"), "--yes")
			c1.up()
			for _, m := range []*machine{admin, nas, spare} {
				t.figure(m.name+"_follows", t.until(2*time.Minute, m.name+" knows that the controller was restored", func() bool {
					t.pause(time.Second)
					status, _ := m.try("--json", "status") // it fails where there are problems
					return strings.Contains(status, "audit-resumed") && !strings.Contains(status, "two histories")
				}))
			}
			admin.must("invite")
			if plans := want[[]struct{}](admin, "snapshots", "plans"); len(plans) != 1 {
				t.fail("the restored controller has %d plans", len(plans))
			}
			t.say("the controller is back, and its members follow it")

			t.fullDisks(admin, smallStore, smallTarget)
		},
	}
}

// fullDisks restores to a disk that is too small, and backs up to a store that has filled up.
func (t *runner) fullDisks(admin *machine, store, target string) {
	files := filepath.Join(t.dir, "photos")
	refused := func(words string, args ...string) {
		_, err := admin.try(append([]string{"snapshots"}, args...)...)
		if exitCode(err) <= 0 || !strings.Contains(err.Error(), words) || !strings.Contains(err.Error(), "try: ") {
			t.fail("snapshots %s should fail with %q and advice, and ended so: %w", args[0], words, err)
		}
		t.say("%v", err)
	}
	t.randomFile(filepath.Join(files, "first"), 2*mb)
	t.until(2*time.Minute, "the restored controller has stopped waiting for the lost server", func() bool {
		_, err := admin.try("snapshots", "stores", "add", "small", "--on", "nas", "--dir", store)
		if err != nil && !strings.Contains(err.Error(), "still asking its members") {
			t.check(err)
		}
		return err == nil
	})
	admin.must("snapshots", "plans", "add", "photos", "spare", "--store", "small", "--path", files, "--every", onceIn4Years)
	admin.backUp("spare")

	t.fill(store, mb/10)
	t.randomFile(filepath.Join(files, "second"), 2*mb)
	refused(`store "small" is full`, "take", "spare")
	if row := admin.backupRow("spare"); row.State != "failed" || !strings.Contains(row.Reason, "full") {
		t.fail("after a backup to a full store, the list says %+v", row)
	}
	t.check(os.Remove(filepath.Join(files, "second")))
	t.check(os.Remove(filepath.Join(store, "ballast")))
	t.fill(store, 0)
	admin.patiently("snapshots", "restore", "spare", "--to", "spare:"+files+"-back")
	t.sameHashes(t.hashes(files), files+"-back"+files)
	t.say("a store without a free byte still restores")

	t.fill(target, mb)
	refused("no space left", "restore", "spare", "--to", "spare:"+target)
	t.check(os.Remove(filepath.Join(target, "ballast")))
	if left := t.glob(filepath.Join(target, "*")); len(left) > 0 {
		t.fail("the restore that failed has left %v", left)
	}
	admin.patiently("snapshots", "restore", "spare", "--to", "spare:"+target)
	t.sameHashes(t.hashes(files), target+files)
}

// smallDisk mounts 16 MiB in the scenario's own mount namespace.
func (t *runner) smallDisk(name string) string {
	dir := filepath.Join(t.dir, name)
	t.check(os.Mkdir(dir, 0o700))
	t.check(syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=16m"))
	return dir
}

// fill writes the file ballast, which leaves so many bytes of a disk free.
func (t *runner) fill(dir string, left int) {
	var disk syscall.Statfs_t
	t.check(syscall.Statfs(dir, &disk))
	t.randomFile(filepath.Join(dir, "ballast"), int(disk.Bavail)*int(disk.Bsize)-left)
}

type backupRow struct{ State, Reason, Location string }

func (m *machine) backupRow(device string) backupRow {
	rows := want[[]backupRow](m, "snapshots", device)
	if len(rows) != 1 {
		m.t.fail("the backups of %s are %+v", device, rows)
	}
	return rows[0]
}

// backUp takes a backup, has it verified, and waits until the list shows it as good.
func (m *machine) backUp(device string) {
	m.patiently("snapshots", "take", device)
	m.patiently("snapshots", "verify", device)
	m.t.until(verbTime, "the backup of "+device+" is ok", func() bool { return m.backupRow(device).State == "ok" })
	m.t.say("the backup of %s is verified", device)
}

// patiently is must for a verb that may take as long as the scenario.
func (m *machine) patiently(args ...string) { m.t.timed(m.command(m.t.ctx, args...)) }

// hashes lists the SHA-256 of every file below a folder.
func (t *runner) hashes(dir string) string {
	return t.tool("", "env", "-C", dir, "sh", "-c", "find . -type f -exec sha256sum {} + | sort")
}

func (t *runner) sameHashes(want, dir string) {
	if got := t.hashes(dir); got != want {
		t.fail("%s holds\n%s\nand should hold\n%s", dir, got, want)
	}
}

func (t *runner) glob(pattern string) []string {
	found, err := filepath.Glob(pattern)
	t.check(err)
	return found
}

package agent

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/member"
	"warren/feature/snapshots/restic"
	"warren/feature/snapshots/staging"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
	"warren/node/host"
)

// workbench has a folder of files, and a repository that real restic uses without a store.
type workbench struct {
	*testing.T
	dir, repository string
	repo            restic.Repository
	last            *saver
}

func newWorkbench(t *testing.T) *workbench {
	t.Helper()
	w := &workbench{T: t, dir: t.TempDir(), repository: t.TempDir(), last: &saver{}}
	w.repo = restic.Repository{Program: filepath.Join(t.TempDir(), "restic"), Password: "secret"}
	w.runResticUnder("")
	if err := w.repo.Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *workbench) runResticUnder(wrapper string) {
	w.sh(fmt.Sprintf(`printf '#!/bin/sh\nexec %s %s -r %s "$@"' >%s; chmod +x %[4]s`, wrapper, restictest.Program(w), w.repository, w.repo.Program))
}

func (w *workbench) sh(script string) {
	w.Helper()
	cmd := exec.CommandContext(w.Context(), "sh", "-exc", script)
	cmd.Dir = w.dir
	cmd.Env = append(os.Environ(), "REPOSITORY="+w.repository)
	if said, err := cmd.CombinedOutput(); err != nil {
		w.Fatalf("%v\n%s", err, said)
	}
}

func (w *workbench) paths(names ...string) (paths []string) {
	for _, name := range names {
		paths = append(paths, filepath.Join(w.dir, name))
	}
	return paths
}

// backUp returns what the backup lacks.
func (w *workbench) backUp(plan *snapshotv1.Plan) string {
	w.Helper()
	w.last = &saver{
		plan: plan, label: restic.Label{Host: "web", Plan: "files"}, machine: &host.Machine{},
		excludes: plan.GetExcludes(), mounts: w.last.mounts, progress: noProgress, run: &snapshotv1.Run{},
	}
	if err := w.last.saveAll(w.Context(), w.repo); err != nil {
		w.Fatal(err)
	}
	return strings.ReplaceAll(strings.Join(w.last.omissions, "; "), w.dir+"/", "")
}

// restore restores from the last backup, in place unless the permit has a folder.
func (w *workbench) restore(permit *snapshotv1.Permit) *restore {
	w.Helper()
	permit.Dir = cmp.Or(permit.GetDir(), "/")
	permit.Near = w.dir
	r := &restore{repo: w.repo, permit: permit, journal: staging.Journal(w.TempDir()), log: slog.Default(), send: func(*snapshotv1.Progress) error { return nil }}
	for _, snapshot := range w.last.run.GetSnapshots() {
		r.snapshotIDs = append(r.snapshotIDs, snapshot.GetId())
	}
	if err := r.run(w.Context()); err != nil {
		w.Fatal(err)
	}
	w.sh(`test -z "$(find . -name '.warren-restore-*')"`)
	return r
}

// wantFailures takes the names of all failures, each with a part of its reason.
func (w *workbench) wantFailures(r *restore, want map[string]string) {
	w.Helper()
	for name, reason := range want {
		w.wantText(r.report.Failed[filepath.Join(w.dir, name)], reason)
	}
	if err := r.sendOutcome(); len(r.report.Failed) != len(want) || (err != nil) != (len(want) > 0) {
		w.Errorf("the restore ended with %v, and these failures: %q", err, r.report.Failed)
	}
}

func (w *workbench) wantText(got any, want string) {
	w.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		w.Errorf("%q lacks %q", got, want)
	}
}

func TestARestoreLeavesWhatExistsAlone(t *testing.T) {
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`mkdir -p disk live; cd live; mkdir -p conf uploads private new/deep keys loop a-link z-target
for f in conf/a uploads/b private/c new/deep/d file folder keys/e loop/f a-link/g z-target/h; do echo backup >$f; done
chmod 500 new; echo other >a-link/h`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("live")})
	w.sh(`chmod 700 live/new; rm -r live; mkdir -p live/private live/folder; cd live
echo precious >conf; echo edited >file; chmod 600 file; chmod 700 private
ln -s ../disk uploads; ln -s nowhere keys; ln -s loop loop; ln -s z-target a-link`)
	conflicts := map[string]string{"live/keys": "is a link to nowhere", "live/folder": "is a folder", "live/loop": "form a loop", "live/a-link/h": "another file"}

	r := w.restore(&snapshotv1.Permit{})
	w.wantFailures(r, conflicts)
	w.wantText(r.report.Warnings(), "live/conf")
	if r.report.Skipped != 2 || r.report.Bytes != 5*int64(len("backup\n")) {
		t.Errorf("the report is %+v", r.report)
	}
	w.sh(`cd live; grep precious conf; grep edited file; cat ../disk/b private/c new/deep/d z-target/g
test "$(stat -c %a file private new | xargs)" = "600 700 500"; chmod 700 new`)

	r = w.restore(&snapshotv1.Permit{Paths: w.paths("live/conf/a", "live/none"), Overwrite: true, KeepGoing: true})
	w.wantFailures(r, map[string]string{"live/conf": "is a file", "live/none": "nothing of that name"})
	w.sh(`ln live/file second-name`)
	r = w.restore(&snapshotv1.Permit{Overwrite: true})
	w.wantFailures(r, conflicts)
	w.wantText(r.report.Warnings(), "keep the previous content")
	w.sh(`cd live; grep backup conf/a; grep backup file; test -L keys; test -L uploads; test -d folder`)
}

func TestRootFollowsAUsersLinkOnlyWhereThatUserCouldWrite(t *testing.T) {
	needtest.Root(t)
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`chmod 755 . ..; mkdir -p home big/docs etc closed/own sticky; chmod 700 closed; chmod 1777 sticky
for d in docs system behind chained shared above; do mkdir home/$d; echo backup >home/$d/f; done
mkdir home/above/root; echo backup >home/above/root/f; echo backup >home/shared/new
echo old >etc/shadow; ln -s ../etc/shadow home/conf; chown -hR 4711 home big closed/own`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("home", "home/conf")})
	w.sh(`rm -r home/*/; mkdir big/root; echo root >sticky/f; echo current >etc/shadow; cd home
ln -s ../big/docs docs; ln -s ../etc system; ln -s ../closed/own behind; ln -s ../sticky shared; ln -s ../big above
chown -h 4711 *; ln -s system chained`)

	const denied = "belongs to user 4711"
	w.wantFailures(w.restore(&snapshotv1.Permit{Paths: w.paths("home"), Overwrite: true}), map[string]string{
		"home/system/f": denied, "home/behind": denied, "home/chained/f": denied, "home/shared/f": denied, "home/above/root/f": denied, "etc/shadow": denied,
	})
	_, err := staging.New(t.Context(), w.dir+"/home/system/new", "/", staging.Journal(t.TempDir()), &staging.Report{})
	w.wantText(err, denied)
	w.sh(`test -L home/docs; cat big/docs/f sticky/new; grep root sticky/f; grep current etc/shadow; test "$(ls -A etc)" = shadow; rmdir closed/own big/root`)
}

func TestAUserCannotRedirectARunningRestore(t *testing.T) {
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`mkdir data etc; echo backup >data/f
echo 'cd '$PWD'; stage=$(echo .warren-restore-*); test -e moved || { mv $stage moved; ln -s etc $stage; }; exec "$@"' >swap`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("data")})
	w.sh(`rm data/f`)

	w.runResticUnder("sh " + w.dir + "/swap")
	w.wantFailures(w.restore(&snapshotv1.Permit{}), nil)
	w.sh(`cat data/f; rmdir etc`)
}

func TestALinkOfThePlanComesBackWithItsFileAndADumpIsPrivate(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`mkdir etc opt data out; echo good >opt/real; ln -s real opt/current; ln -s ../opt/current etc/app.conf; echo old >data/a; ln -s a data/b`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("etc/app.conf", "data"), Dumps: []*snapshotv1.Dump{{Name: "shop.sql", Command: "echo rows"}}})
	w.sh(`echo spoiled >opt/real; rm opt/current; echo new >data/a`)

	w.wantFailures(w.restore(&snapshotv1.Permit{Paths: w.paths("etc", "data/b"), Overwrite: true}), nil)
	w.sh(`grep good etc/app.conf; test -L etc/app.conf; grep new data/a`)
	w.wantFailures(w.restore(&snapshotv1.Permit{Paths: append(w.paths("etc/app.conf"), "/shop.sql"), Dir: w.dir + "/out"}), nil)
	w.sh(`grep good out$PWD/etc/app.conf; test $(stat -c %a out/shop.sql) = 600`)
}

func TestOneBadPackCostsOnlyItsFiles(t *testing.T) {
	waittest.Long(t)
	for name, damage := range map[string]string{
		"missing": `rm -f $pack`, "cut": `truncate -s 9M $pack`, "flipped": `printf garbage | dd of=$pack bs=1 seek=5000000 conv=notrunc`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorkbench(t)
			plan := &snapshotv1.Plan{Paths: w.paths("data")}
			w.sh(`mkdir data; head -c 40M /dev/urandom >data/bad; ln data/bad data/linked; cp data/bad "$(printf 'data/caf\351')"`)
			w.backUp(plan)
			w.sh(`echo backup >data/good; echo backup >data/gone`)
			w.backUp(plan)
			w.sh(`rm data/*; echo live >data/good; echo live >data/bad; pack=$(ls -S $REPOSITORY/data/*/* | head -1); chmod u+w $pack; ` + damage)
			failures := map[string]string{"data/bad": "cannot be read", "data/linked": "cannot be read", "data/caf\ufffd": "cannot be read"}

			r := w.restore(&snapshotv1.Permit{Overwrite: true})
			w.wantFailures(r, failures)
			w.wantText(member.ErrorText(r.sendOutcome()), "--keep-going")
			w.sh(`grep live data/good; grep backup data/gone`)
			w.wantFailures(w.restore(&snapshotv1.Permit{Overwrite: true, KeepGoing: true}), failures)
			w.sh(`grep backup data/good; grep -x live data/bad; test "$(ls data | xargs)" = "bad gone good"`)
		})
	}
}

func TestARestoreAcrossMounts(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.sh(`mkdir -p etc disk/new/deep disk/old small/new; for f in etc/a etc/hosts etc/z disk/one small/new/a small/new/z; do echo backup >$f; done
ln disk/one disk/two; ln disk/one disk/new/deep/three; ln disk/one disk/old/four; ln etc/a disk/split
head -c 3M /dev/urandom >small/new/large; chown 4711 disk/new; chmod 750 disk/new; touch -d @1000 disk/new`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("etc", "disk", "small")})
	w.sh(`rm etc/a etc/z; echo bound >hosts; mount --bind hosts etc/hosts; mount -t tmpfs none disk; mkdir disk/old; mount -t tmpfs -o size=1M none small`)
	defer w.sh(`umount etc/hosts disk small`)

	r := w.restore(&snapshotv1.Permit{Overwrite: true})
	w.wantFailures(r, map[string]string{"etc/hosts": "busy", "small/new/large": "No space"})
	w.wantText(r.report.Warnings(), "[hard links have become separate files: "+w.dir+"/etc/a]")
	w.sh(`cat etc/a etc/z disk/split small/new/a small/new/z; test ! -e small/new/large
test $(stat -c %h disk/one) = 4; test $(stat -c %u-%a-%Y disk/new) = 4711-750-1000`)
}

func TestOwnersAndAttributesThatAreRefusedAreAWarning(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	needtest.Programs(t, "setpriv")
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`mkdir data; echo backup >data/tool; echo backup >data/marked; chown 4711 data/tool; chmod 4755 data/tool`)
	if err := syscall.Setxattr(w.dir+"/data/marked", "trusted.mark", []byte("x"), 0); err != nil {
		t.Fatal(err)
	}
	w.backUp(&snapshotv1.Plan{Paths: w.paths("data")})
	w.sh(`rm -r data`)

	w.runResticUnder("setpriv --bounding-set -chown,-sys_admin --inh-caps -all")
	r := w.restore(&snapshotv1.Permit{})
	w.wantFailures(r, nil)
	w.wantText(r.report.Warnings(), "could not be restored: xattr.")
	w.sh(`cat data/marked; test $(stat -c %u-%a data/tool) = 0-755`)
}

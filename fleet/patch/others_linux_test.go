package patch

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fleet/job"
	"warren/internal/testing/waittest"
)

func TestPacman(t *testing.T) {
	waittest.Long(t)
	p := newPrivateRoot(t, "pacman")
	p.write("pacman.conf", "[options]\nSigLevel = Never\n[test]\nServer = file://"+p.path("repo")+"\n")
	p.programs["pacman"] = `exec pacman --config pacman.conf --root "$ROOT" --dbpath "$ROOT/var/lib/pacman" --cachedir "$ROOT/var/cache/pacman/pkg" --logfile "$ROOT/log" --hookdir "$ROOT/hooks" "$@"`
	p.sh("mkdir -p repo var/lib/pacman var/cache/pacman/pkg")
	// publish takes "name version dependency".
	publish := func(packages ...string) {
		p.sh("rm -rf db; mkdir db")
		for _, pkg := range packages {
			f := append(strings.Fields(pkg), "")
			file := f[0] + "-" + f[1] + "-any.pkg.tar"
			info, desc := fmt.Sprintf("pkgname = %s\npkgver = %s\narch = any\n", f[0], f[1]), ""
			if f[2] != "" {
				info, desc = info+"depend = "+f[2]+"\n", "%DEPENDS%\n"+f[2]+"\n\n"
			}
			p.write(".PKGINFO", info)
			p.sh(`tar cf "repo/$1" .PKGINFO`, file)
			p.write("db/"+f[0]+"-"+f[1]+"/desc", fmt.Sprintf("%%FILENAME%%\n%s\n\n%%NAME%%\n%s\n\n%%VERSION%%\n%s\n\n%%CSIZE%%\n%d\n\n%%ARCH%%\nany\n\n%s", file, f[0], f[1], len(p.read("repo/"+file)), desc))
		}
		p.sh("cd db; tar cf ../repo/test.db *; rm -f ../var/lib/pacman/sync/test.db")
	}
	publish("vim 1-1", "tool 1-1 vim", "my-lib 1-1")
	p.sh(p.programs["pacman"], "-Sy", "--noconfirm", "tool", "my-lib")
	p.waiting()
	publish("vim 2-1", "tool 2-1 vim>=2", "my-lib 2-1", "extra 1-1")

	p.fails("patch.apply --security=true", "pacman does not tell security updates apart")
	p.fails("patch.apply vim", "single packages")
	p.ok("patch.apply --hold=vim,tool", "my-lib 1-1>2-1")
	p.waiting("tool 1-1>2-1", "vim 1-1>2-1")
	p.fails("patch.apply --hold=vim", "held|pacman failed")
	p.ok("patch.apply", "tool 1-1>2-1", "vim 1-1>2-1")
	p.ok("patch.undo", "tool 2-1>1-1", "vim 2-1>1-1")
	p.sh("rm var/cache/pacman/pkg/my-lib-1-*")
	p.fails("patch.undo 0003", "my-lib=1-1 can no longer be had")

	p.ok("software.install extra vim", "extra >1-1")
	p.fails("software.remove vim", "pacman failed")
	p.ok("software.remove extra", "extra 1-1>")

	p.write("/var/lib/pacman/db.lck", "")
	p.lockTimeout = time.Millisecond
	p.fails("patch.apply", "or has crashed, holds /var/lib/pacman/db.lck")
}

// Debian has no apk, so this one is a fake that prints what apk documents.
func TestApkWithAFake(t *testing.T) {
	p := newPrivateRoot(t)
	p.write("/lib/apk/db/installed", "C:x\nP:musl\nV:1.2-r0\n\nP:my-lib\nV:1-r0\n\n")
	p.programs["apk"] = `echo "$*" >>calls; db=lib/apk/db/installed
		case "$*" in
		*update) mkdir -p var/cache/apk; touch var/cache/apk/APKINDEX.1.tar.gz ;;
		version*) printf 'Installed:   Available:\nmusl-1.2-r0   < 1.2-r1 \nmy-lib-1-r0   < 2-r0 \n' ;;
		*--simulate) echo '(1/1) Upgrading musl (1.2-r0 -> 1.2-r1)' ;;
		*upgrade*) sed -i s/1.2-r0/1.2-r1/ $db ;;
		*add*) printf 'P:vim\nV:9-r0\n\n' >>$db ;;
		esac`
	p.fails("patch.apply --security=true", "apk does not tell security updates apart")
	p.fails("patch.apply my-lib --hold=musl", "need a newer musl, which is held")
	p.waiting("musl 1.2-r0>1.2-r1", "my-lib 1-r0>2-r0")
	p.ok("patch.apply --hold=my-*", "musl 1.2-r0>1.2-r1")
	equal(t, strings.HasSuffix(p.read("calls"), " upgrade --ignore my-lib\n"), true)
	p.fails("patch.undo", "apk cannot go back to musl=1.2-r0")
	p.ok("software.install vim", "vim >9-r0")
	p.fails("software.remove vim", "apk did not remove vim")
	p.fails("software.install C:/app.msi", "an MSI is for Windows")
	p.fails("software.install vim winget:Mozilla.Firefox", "winget:Mozilla.Firefox is for Windows")
	p.fails("software.remove choco:jq", "choco:jq is for Windows")
	p.fails("software.remove vim(x64)", "does not run Windows")
}

func TestTheOptionProgramsLeavesOutOnlyProgramsOnLinux(t *testing.T) {
	p := newPrivateRoot(t)
	p.write("/lib/apk/db/installed", "P:musl\nV:1.2-r0\n\n")
	p.programs["apk"] = `case "$*" in
		*update) mkdir -p var/cache/apk; touch var/cache/apk/APKINDEX.1.tar.gz ;;
		version*) printf 'Installed:   Available:\nmusl-1.2-r0   < 1.2-r1 \n' ;;
		*--simulate) ;;
		*upgrade*) sed -i s/1.2-r0/1.2-r1/ lib/apk/db/installed ;;
		esac` // a fake

	p.fails("patch.apply winget:Git.Git", "is for Windows")
	p.ok("patch.apply winget:Git.Git choco:jq --programs=true")
	p.says("does not run Windows")
	p.ok("patch.apply --programs=true", "musl 1.2-r0>1.2-r1")
}

func TestTransactionsGetAScope(t *testing.T) {
	p := newPrivateRoot(t)
	p.write("/lib/apk/db/installed", "P:musl\nV:1-r0\n\n")
	p.write("/run/systemd/system/x", "")
	p.programs["apk"] = `for last; do :; done; [ $last = update ] || printf 'P:%s\nV:%s\n\n' $last ${SCOPE:-none} >>lib/apk/db/installed`
	p.programs["systemd-run"] = `while [ "$1" != -- ]; do shift; done; shift; SCOPE=scope exec "$@"` // a fake
	p.ok("software.install a", "a >scope")
	p.programs["systemd-run"] = "exit 1"
	p.ok("software.install b", "b >none")
}

func TestCheck(t *testing.T) {
	p := newPrivateRoot(t)
	for line, want := range map[string]string{
		"patch.apply g++ libc6:i386 vim=2:9.0~rc1-2+b1 --hold=linux-*,a?c --security=false --reboot=never --notice=0": "",
		"patch.apply --reboot=always":        "auto or never",
		"patch.apply --security=yes":         "true or false",
		"patch.apply --remove-old-kernels=1": "true or false",
		"patch.apply --programs=yes":         "true or false",
		"patch.apply --notice=-1":            "24 hours",
		"patch.apply --notice=90000":         "24 hours",
		"patch.apply --hold=a,,b":            "not a package to hold",
		"patch.apply --hold=[a":              "not a package to hold",
		"patch.apply --force=true":           "no option",
		"patch.apply a=1 a=2":                "two versions",
		"patch.undo 12ab":                    "",
		"patch.undo 12":                      "not the id",
		"patch.undo 12ab 34cd":               "not the id",
		"software.install":                   "at least one",
		"software.install a --hold=b":        "no option",
		"software.remove vim=1":              "without a version",
		"software.remove vim warren":         "cannot remove warren",
		"software.remove warren:amd64":       "warren",
		"software.remove libc6 systemd":      "libc6 is essential",
	} {
		a := actionOf(line)
		if err := p.action(a.GetName()).Check(a); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
	for _, name := range []string{"", "-y", "--purge", "vim-", "vim=1-", "vim=", "=1", "a b", "a;b", "$(id)", "./a", "/a", "a.rpm", "a/sid", "vim*", "@core", "?essential", "!vim", "a\n", "é", strings.Repeat("a", 201)} {
		if _, err := parsePackages([]string{name}); err == nil {
			t.Errorf("%q is taken for a package", name)
		}
	}
}

func TestOnlyRootChangesPackages(t *testing.T) {
	p := newPrivateRoot(t)
	p.privileged = false
	p.fails("patch.apply", "--user root")
}

func TestJournal(t *testing.T) {
	p := newPrivateRoot(t)
	p.write(journalDir+"/"+journalFile, "[{")
	r := &run{host: p.host, call: job.Call{Action: actionOf(Apply), Stdout: p}, inJournal: true}
	if _, err := r.findEntryToUndo(); err == nil {
		t.Error("a damaged journal counts as empty")
	}
	// Two attempts of one run are undone together.
	now := time.Now()
	check(t, r.endJournalEntry([]change{{Name: "a", Before: "0", After: "1"}}, now.Add(-24*time.Hour)))
	check(t, r.endJournalEntry([]change{{Name: "a", Before: "1", After: "2"}, {Name: "kernel", Before: "1, 2", After: "2, 3"}}, now))
	check(t, r.endJournalEntry([]change{{Name: "a", Before: "2", After: "3"}, {Name: "warren", Before: "1", After: "2"}}, now.Add(time.Minute)))
	e, err := r.findEntryToUndo()
	check(t, err)
	earlier, added, err := r.planUndo(e, map[string]string{"a": "3", "kernel": "2, 3", "warren": "2"})
	check(t, err)
	equal(t, [][]string{formatSpecs(earlier, "="), formatSpecs(added, "=")}, [][]string{{"a=1", "kernel=1"}, {"kernel=3"}})
	check(t, r.checkRemovable(added))
	p.write("/proc/sys/kernel/osrelease", "3.x86_64\n")
	if r.checkRemovable(added) == nil {
		t.Error("the running kernel may be removed")
	}

	check(t, p.editJournal(func(all []journalEntry) []journalEntry {
		return append(all, slices.Repeat([]journalEntry{{Action: Install, Ended: now}}, maxEntries)...)
	}))
	if _, err := r.findEntryToUndo(); err == nil {
		t.Error("a run that is forgotten counts as having changed nothing")
	}
}

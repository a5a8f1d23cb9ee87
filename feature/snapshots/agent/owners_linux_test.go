package agent

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/feature/snapshots/restic"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/waittest"
)

// withOwnAccounts gives the test's mount namespace an /etc whose changes stay in memory.
func (w *workbench) withOwnAccounts() {
	w.sh(`mkdir /run/upper /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc`)
}

// setAccounts leaves root, and a user and a group for each NAME:NUMBER.
func (w *workbench) setAccounts(accounts string) {
	w.sh(`for a in root:0 ` + accounts + `; do echo "${a%:*}:x:${a#*:}:${a#*:}::/:/bin/sh"; done >/etc/passwd; cut -d: -f1-3 /etc/passwd | sed 's/$/:/' >/etc/group`)
}

// wantStat takes the output of stat for each file: owner, group and mode, all as numbers.
func (w *workbench) wantStat(want map[string]string) {
	w.Helper()
	for name, stat := range want {
		w.sh(`test "$(stat -c %u:%g:%a ` + name + `)" = ` + stat)
	}
}

const ownedFiles = `mkdir -p data/ann data/team; cd data; touch ann/diary ann/tool ann/ping gone taken volume reused shared
ln ann/diary ann/second; ln -s gone link; chown -R ann:ann ann; chown gone:gone gone; chown -h taken:taken taken link
chown 4900:4900 volume; chown 4901:4901 reused; chmod 600 ann/diary gone volume reused shared; chmod 700 ann; chmod 6755 ann/tool taken
setcap cap_net_raw=p ann/ping`

// The attributes with ACLs, and the tags of their named entries.
const (
	accessACL, defaultACL = "system.posix_acl_access", "system.posix_acl_default"
	namedUser, namedGroup = 0x02, 0x08
)

// setACL lets the owner do everything, and some users and groups read.
func (w *workbench) setACL(name, attribute string, users, groups []uint32) {
	w.Helper()
	const (
		owner, group = 0x01, 0x04
		mask, others = 0x10, 0x20
		read, all    = 4, 7
	)
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	add := func(tag, rights uint32, ids ...uint32) {
		for _, id := range ids {
			acl = binary.LittleEndian.AppendUint64(acl, uint64(id)<<32|uint64(rights<<16|tag))
		}
	}
	add(owner, all, 0)
	add(namedUser, read, users...)
	add(group, 0, 0)
	add(namedGroup, read, groups...)
	add(mask, read, 0)
	add(others, 0, 0)
	if err := syscall.Setxattr(w.paths(name)[0], attribute, acl, 0); err != nil {
		w.Fatal(err)
	}
}

// namedInACL returns the users and groups of an ACL, such as "[u4001 g4002]".
func (w *workbench) namedInACL(name, attribute string) string {
	acl := make([]byte, 1024)
	size, _ := syscall.Getxattr(w.paths(name)[0], attribute, acl)
	var named []string
	for entry := range slices.Chunk(acl[4:max(4, size)], 8) {
		if kind := map[byte]string{namedUser: "u", namedGroup: "g"}[entry[0]]; kind != "" {
			named = append(named, fmt.Sprint(kind, binary.LittleEndian.Uint32(entry[4:])))
		}
	}
	return fmt.Sprint(named)
}

func TestOwnersGoByNameAndNeverToAnothersNumber(t *testing.T) {
	waittest.Long(t)
	needtest.Programs(t, "setcap")
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.withOwnAccounts()
	w.setAccounts("ann:4001 bob:4002 gone:4003 taken:4004")
	w.sh(ownedFiles)
	w.setACL("data/shared", accessACL, []uint32{4002, 4004}, []uint32{4001})
	w.setACL("data/team", defaultACL, []uint32{4002}, nil)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("data")})
	withAccounts := w.last.run
	withoutAccounts, err := w.repo.Backup(t.Context(), restic.Label{Host: "web", Plan: "files"}, w.paths("data"), nil, func(restic.Result) {})
	if err != nil {
		t.Fatal(err)
	}
	w.setAccounts("bob:4001 ann:4002 eve:4004 mallory:4901")

	// bob owns no file, so a snapshot without the machine's accounts lacks his name.
	for run, acl := range map[*snapshotv1.Run]string{
		withAccounts: "[u4001 g4002][u4001]",
		{Snapshots: []*snapshotv1.Snapshot{{Id: withoutAccounts.Snapshot}}}: "[g4002][]",
	} {
		w.last.run = run
		w.sh(`rm -r data`)
		r := w.restore(&snapshotv1.Permit{Node: "old", Target: "new"})
		w.wantFailures(r, nil)
		w.wantStat(map[string]string{
			"data/ann": "4002:4002:700", "data/ann/diary": "4002:4002:600", "data/ann/tool": "4002:4002:6755", "data/gone": "4003:4003:600",
			"data/taken": "0:0:755", "data/link": "65533:0:777", "data/volume": "4900:4900:600", "data/reused": "0:0:600",
		})
		w.sh(`getcap data/ann/ping | grep net_raw`)
		w.wantText(w.namedInACL("data/shared", accessACL)+w.namedInACL("data/team", defaultACL), acl)
		for _, account := range []string{"user ann (4001) is 4002", "user gone (4003)", "user taken (4004)", "user 4901"} {
			w.wantText(r.report.Warnings(), account)
		}
	}

	w.sh(`rm -r data`)
	w.restore(&snapshotv1.Permit{NumericOwners: true})
	w.wantStat(map[string]string{"data/ann/diary": "4001:4001:600", "data/taken": "4004:4004:6755", "data/reused": "4901:4901:600"})

	w.sh(`rm -r data`)
	w.setAccounts("ann:4001 bob:4002 gone:4003 taken:4004")
	w.last.run = &snapshotv1.Run{Snapshots: []*snapshotv1.Snapshot{{Id: withoutAccounts.Snapshot}}}
	if r := w.restore(&snapshotv1.Permit{}); len(r.report.Warnings()) > 0 {
		t.Errorf("on its own machine, the restore warns: %q", r.report.Warnings())
	}
	w.wantText(w.namedInACL("data/shared", accessACL), "[u4002 u4004 g4001]")
}

// setDirectory has a fake getent answer for a user and a group of each NAME:NUMBER. Like sssd, it lists none.
func (w *workbench) setDirectory(accounts string) {
	w.sh(`mkdir -p fake; for a in ` + accounts + `; do echo "${a%:*}:x:${a#*:}:${a#*:}::/:/bin/sh"; done >fake/accounts
echo '#!/bin/sh
shift; for key; do [ "$key" = -- ] || grep -E "^$key:|:x:$key:" '$PWD'/fake/accounts || missed=2; done; exit $missed' >fake/getent; chmod +x fake/getent`)
	w.Setenv("PATH", w.dir+"/fake:"+os.Getenv("PATH"))
}

func TestAccountsOfADirectoryGoByName(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	w := newWorkbench(t)
	w.setDirectory("ann@corp:70001 bob@corp:70002 gone@corp:70003 clerk@corp:70004 home@corp:70005")
	w.sh(`mkdir -p home/data; cd home/data; touch diary gone volume reused shared; ln -s diary link; chmod 600 *; chmod 755 ..
chown 70001:70001 diary; chown -h 70002 link; chown 70003 gone; chown 70008 volume; chown 70009 reused; chown 70005 ..`)
	w.setACL("home/data/shared", accessACL, []uint32{70004}, []uint32{70001})
	w.backUp(&snapshotv1.Plan{Paths: w.paths("home/data")})
	withoutNames, err := w.repo.Backup(t.Context(), restic.Label{Host: "web", Plan: "files"}, w.paths("home/data"), nil, func(restic.Result) {})
	if err != nil {
		t.Fatal(err)
	}

	w.setDirectory("bob@corp:70001 ann@corp:70002 eve@corp:70003 clerk@corp:70014 home@corp:70015 mallory@corp:70009")
	w.sh(`rm -r home`)
	r := w.restore(&snapshotv1.Permit{Node: "old", Target: "new"})
	w.wantStat(map[string]string{
		"home": "70015:0:755", "home/data/diary": "70002:70002:600", "home/data/link": "70001:0:777",
		"home/data/gone": "0:0:600", "home/data/volume": "70008:0:600", "home/data/reused": "0:0:600",
	})
	w.wantText(w.namedInACL("home/data/shared", accessACL), "[u70014 g70002]")
	w.wantText(r.report.Warnings(), "user ann@corp (70001) is 70002")

	w.sh(`printf '#!/bin/sh\nexit 1' >fake/getent`)
	w.wantText(w.backUp(&snapshotv1.Plan{Paths: w.paths("home/data")}), "getent has failed")

	w.setDirectory("bob@corp:70001")
	w.last.run = &snapshotv1.Run{Snapshots: []*snapshotv1.Snapshot{{Id: withoutNames.Snapshot}}}
	w.wantText(w.restore(&snapshotv1.Permit{Overwrite: true}).report.Warnings(), "mean the same people: user 70001 is bob@corp")
}

func TestASnapshotCarriesThousandsOfAccounts(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	w := newWorkbench(t)
	label := restic.Label{Host: "web", Plan: "files", Accounts: restic.Accounts{Users: map[uint32]string{}}}
	for n := range uint32(10_000) {
		label.Accounts.Users[1_000_000+n] = fmt.Sprint("person-", n, "@corp.example")
	}
	w.sh(`touch f`)
	result, backupErr := w.repo.Backup(t.Context(), label, w.paths("f"), nil, func(restic.Result) {})
	snapshot, describeErr := w.repo.Describe(t.Context(), result.Snapshot)
	saved, _, err := w.repo.Accounts(t.Context(), snapshot)
	if err := errors.Join(backupErr, describeErr, err); err != nil || !maps.Equal(saved.Users, label.Accounts.Users) {
		t.Errorf("the snapshot has %d accounts: %v", len(saved.Users), err)
	}
}

func TestRestoredListsOfAccountsDecideTheNumbers(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.withOwnAccounts()
	w.setAccounts("ann:4001 bob:4002")
	w.sh(`mkdir data; touch data/diary; chown ann:ann data/diary`)
	w.backUp(&snapshotv1.Plan{Paths: append(w.paths("data"), "/etc/passwd", "/etc/group")})
	w.setAccounts("bob:4001 ann:4002")

	for _, overwrite := range []bool{false, true} {
		w.sh(`rm data/diary`)
		w.wantFailures(w.restore(&snapshotv1.Permit{Overwrite: overwrite}), nil)
		w.sh(`test $(stat -c %U:%G data/diary) = ann:ann`)
	}
	w.sh(`test $(id -u ann) = 4001`)
}

// endsWithPasswd is a context that is cancelled once /etc/passwd has a text.
type endsWithPasswd struct {
	context.Context
	text string
}

func (c endsWithPasswd) Err() error {
	if content, _ := os.ReadFile("/etc/passwd"); strings.Contains(string(content), c.text) {
		return context.Canceled
	}
	return c.Context.Err()
}

func TestARestoreNamesEachNumberThatChangesHands(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.withOwnAccounts()
	w.setAccounts("ann:4001 bob:4002 same:4003")
	w.sh(`touch diary`)
	w.backUp(&snapshotv1.Plan{Paths: append(w.paths("diary"), "/etc/passwd", "/etc/group")})
	const reinstalled = "bob:4001 ann:4002 same:4003 c:4004 d:4005 e:4006 f:4007"

	var r *restore
	for _, numeric := range []bool{true, false} {
		w.setAccounts(reinstalled)
		r = w.restore(&snapshotv1.Permit{Overwrite: true, NumericOwners: numeric})
		w.wantText(r.report.Warnings(), ": user 4001 from bob to ann, user 4002 from ann to bob, user 4004 from c to no account")
		w.wantText(r.report.Warnings(), "group 4007 from f to no account")
	}
	if warnings := w.restore(r.permit).report.Warnings(); strings.Contains(fmt.Sprint(warnings), "reassigned") {
		t.Errorf("with the same accounts, the restore warns: %q", warnings)
	}

	w.setAccounts(reinstalled)
	interrupted := &restore{repo: r.repo, snapshotIDs: r.snapshotIDs, permit: r.permit, journal: r.journal, log: r.log, send: r.send}
	err := interrupted.run(endsWithPasswd{Context: t.Context(), text: "ann:x:4001"})
	w.wantText(err, "only the lists of accounts in /etc were restored")
	w.wantText(err, "user 4002 from ann to bob")
}

func TestOverwritingRestoresThePermissionsOfFolders(t *testing.T) {
	needtest.Root(t)
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`chmod 755 . ..; mkdir -p srv/shop/priv/deep srv/shop/linked public; touch srv/shop/priv/key srv/shop/linked/f; chown -R 4711:4712 srv/shop/*
chmod 700 srv srv/shop/priv srv/shop/linked; chmod 2750 srv/shop/priv/deep; chmod 750 srv/shop; chmod 1777 public`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("srv/shop")})
	w.sh(`rm -r srv; mkdir -p srv/shop/priv/deep; chmod -R 755 srv
ln -s ../../public srv/shop/linked; chown -h 4711 srv/shop/linked`)
	w.setACL("srv/shop/priv/deep", accessACL, []uint32{4713}, nil)
	w.setACL("srv/shop/priv/deep", defaultACL, []uint32{4713}, nil)

	r := w.restore(&snapshotv1.Permit{Paths: w.paths("srv/shop/priv")})
	w.wantText(r.report.Warnings(), "--overwrite restores: "+strings.Join(w.paths("srv/shop/priv", "srv/shop/priv/deep"), ", "))
	w.wantStat(map[string]string{"srv/shop/priv": "0:0:755"})

	r = w.restore(&snapshotv1.Permit{Paths: w.paths("srv/shop/priv"), Overwrite: true})
	w.wantText(r.report.Warnings(), "more open than in the backup: "+strings.Join(w.paths("srv", "srv/shop"), ", "))
	w.wantStat(map[string]string{"srv/shop": "0:0:755", "srv/shop/priv": "4711:4712:700", "srv/shop/priv/deep": "4711:4712:2750"})
	w.wantText(w.namedInACL("srv/shop/priv/deep", accessACL)+w.namedInACL("srv/shop/priv/deep", defaultACL), "[][]")

	w.restore(&snapshotv1.Permit{Overwrite: true})
	w.wantStat(map[string]string{"srv": "0:0:755", "srv/shop": "0:0:750", "public": "0:0:1777"})
}

func TestABackupFollowsAUsersLinkOnlyToWhatThatUserCanRead(t *testing.T) {
	needtest.Root(t)
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`chmod 755 . ..; mkdir -p bob hr/pay/2026 team/closed; chmod 700 hr team/closed; echo open >team/plan
for f in hr/conf hr/pay/2026/list team/closed/x 'team/k[e]y' team/left.tmp; do echo secret >"$f"; done; chmod 600 team/k* team/left.tmp
ln -s hr/pay roots; cd bob; ln -s ../hr/pay work; ln -s ../hr/conf notes; ln -s ../hr above; ln -s ../roots chained; ln -s ../team team
cd ..; chown -hR 4711 bob; ln -s bob/work admins`)
	refused := []string{"bob/work", "bob/notes", "bob/above/pay/2026", "bob/chained", "admins"}

	lacks := w.backUp(&snapshotv1.Plan{Paths: w.paths(append(refused, "bob/team")...), Excludes: []string{"*.tmp"}})
	for _, path := range refused {
		w.wantText(lacks, path+" was left out, because the link bob/")
	}
	w.wantText(lacks, "2 of the files and folders in bob/team were left out")
	w.restore(&snapshotv1.Permit{Dir: w.dir + "/out"})
	w.sh(`grep open out$PWD/bob/team/plan; test -z "$(grep -r secret out)"`)

	if lacks := w.backUp(&snapshotv1.Plan{Paths: w.paths("roots")}); lacks != "" {
		t.Errorf("behind a link of root, the backup lacks: %s", lacks)
	}
}

func TestARestoreOfEverythingIsBoundByTheOwnerOfALink(t *testing.T) {
	waittest.Long(t)
	needtest.Root(t)
	t.Parallel()
	w := newWorkbench(t)
	w.sh(`chmod 755 . ..; mkdir bob etc own planned; for f in etc/conf etc/end own/f planned/f; do echo old >$f; done; ln -s end etc/next
cd bob; ln -s ../etc/conf conf; ln -s ../etc/next chain; ln -s ../own/f own; ln -s ../planned/f planned; chown -hR 4711 . ../own`)
	w.backUp(&snapshotv1.Plan{Paths: w.paths("bob/conf", "bob/chain", "bob/own", "bob/planned", "planned")})
	const denied = "belongs to user 4711"

	for _, paths := range [][]string{nil, {w.dir}} {
		w.sh(`for f in etc/conf etc/end own/f planned/f; do echo new >$f; done`)
		r := w.restore(&snapshotv1.Permit{Paths: paths, Overwrite: true})
		w.wantFailures(r, map[string]string{"etc/conf": denied, "etc/next": denied, "etc/end": denied})
		w.sh(`grep new etc/conf; grep new etc/end; grep old own/f; grep old planned/f`)
	}
	w.wantFailures(w.restore(&snapshotv1.Permit{Paths: w.paths("bob/conf", "etc/conf"), Overwrite: true}), nil)
	w.sh(`grep old etc/conf`)
}

func TestABackupNeedsNoRoomOnTheMachinesOwnDisk(t *testing.T) {
	waittest.Long(t)
	if !netnstest.Enter(t) {
		return
	}
	w := newWorkbench(t)
	w.sh(`mkdir data system; head -c 3M /dev/urandom >data/f; mount -t tmpfs -o size=300M none system; mkdir system/tmp`)
	defer w.sh(`umount system`)
	w.repo.Cache = w.dir + "/system/cache"
	plan := &snapshotv1.Plan{Paths: w.paths("data"), Dumps: []*snapshotv1.Dump{{Name: "shop.sql", Command: "echo rows"}}}
	backUpAfter := func(change string) {
		w.sh(change)
		if lacks := w.backUp(plan); lacks != "" || len(w.last.run.GetSnapshots()) != 2 {
			t.Errorf("after %s, the backup lacks: %s", change, lacks)
		}
	}

	backUpAfter(`true`)
	w.runResticUnder("sh " + w.dir + "/fail")
	backUpAfter(`test -f system/cache/CACHEDIR.TAG; echo 'mount -o remount,ro '$PWD'/system; exec "$@"' >fail`)

	w.runResticUnder("")
	t.Setenv("TMPDIR", w.dir+"/system/tmp")
	backUpAfter(`echo more >data/read-only`)
	backUpAfter(`echo more >data/full; mount -o remount,rw,size=1M system; cat /dev/zero >system/filler || true`)
}

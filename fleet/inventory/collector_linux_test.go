package inventory

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

func TestInventoryIsSentAtStartAndOnChangeOnly(t *testing.T) {
	f := newFakeMachine(t)
	sent := func() []int { return []int{len(f.outbox.lane(fleet.Inventory)), len(f.outbox.lane(fleet.Packages))} }
	f.start()
	for range 50 {
		f.after(time.Hour)
	}
	equal(t, sent(), []int{1, 1})
	f.start()
	equal(t, sent(), []int{2, 2})
	f.expect()

	f.write("/etc/passwd", passwd+eve)
	f.after(checkInterval)
	equal(t, sent(), []int{3, 2})
	f.expect("account eve was added")
}

func TestChangesWhileTheNodeWasDownAreEvents(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	f.write("/proc/sys/kernel/random/boot_id", "2")
	f.write("/etc/debian_version", "12.6")
	f.write(dpkgStatus, stanza("nginx", "1.24")+stanza("curl", "8"))
	f.write("/etc/passwd", passwd+eve)
	f.write("/etc/group", "sudo:x:27:eve\n")
	f.cfg.Version = "1.1"
	f.start()
	f.expect("the machine was restarted", "debian 12.5 -> debian 12.6", "warren 1.0 -> 1.1",
		"curl 8 was installed", "nginx 1.22 -> 1.24", "account eve was added", "admin user eve appeared")

	f.boot()
	f.expectSeries(series.AdminNew, things{"eve": 1})
	f.after(recentPeriod)
	f.expectSeries(series.AdminNew, nil)
	f.expect()
}

func TestUnreadIsNeitherEmptyNorAChange(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	equal(t, f.unread("firewall"), "unsupported: neither nft nor iptables is installed")
	f.expectSeries(series.FirewallEnabled, nil)
	f.expectSeries(series.UpdatesSecurityPending, nil)

	f.write("/etc/passwd", "")
	for range toleratedFailures {
		f.after(retryAfter)
		equal(t, f.unread("accounts"), "failed: /etc/passwd has no entries")
		equal(t, len(f.inventory().GetAccounts()), 2)
	}
	f.after(retryAfter)
	equal(t, len(f.inventory().GetAccounts()), 0)
	f.write("/etc/passwd", passwd)
	f.after(checkInterval)
	equal(t, f.unread("accounts"), "")
	f.expect()
}

func TestFullDiskLosesNoEvent(t *testing.T) {
	f := newFakeMachine(t)
	f.write("state", "a file where the folder should be")
	f.start()
	f.outbox.err = syscall.ENOSPC
	f.write(dpkgStatus, stanza("nginx", "1.24"))
	f.after(checkInterval)
	f.outbox.err = nil
	f.after(checkInterval)
	f.expect("nginx 1.22 -> 1.24")

	check(t, os.Remove(f.cfg.Dir))
	f.after(checkInterval)
	f.outbox.err = syscall.ENOSPC
	f.write(dpkgStatus, stanza("nginx", "1.26"))
	f.after(checkInterval)
	f.outbox.err = nil
	f.start()
	f.expect("nginx 1.24 -> 1.26")
}

func TestDamagedStateIsAFirstReading(t *testing.T) {
	f := newFakeMachine(t)
	for _, damage := range []string{"", "null", `{"facts":{"admin":{}},"readings":`} {
		f.write("state/"+stateFile, damage)
		f.write("state/"+packagesFile, damage)
		f.start()
		f.expect()
		equal(t, f.inventory().GetOs().GetVersion(), "12.5")
	}
}

func TestLoginsAllDayStayWithinTheBudget(t *testing.T) {
	f := newFakeMachine(t)
	const minutes = 120
	f.start()
	for i := range minutes {
		f.write(sessionsDir+"/1", fmt.Sprintf("CLASS=user\nUSER=u%d\n", i))
		check(t, os.Chtimes(f.fullPath(sessionsDir), f.now, f.now))
		f.after(time.Minute)
	}
	entries := f.outbox.lane(fleet.Inventory)
	if sent, most := len(slices.Concat(entries...)), minorBurst+minutes*bytesPerMinute+2*len(entries[0]); sent > most || len(entries) >= minutes {
		t.Errorf("%d inventories of %d bytes, want at most %d bytes", len(entries), sent, most)
	}
	f.write("/etc/passwd", passwd+eve)
	f.after(0)
	equal(t, len(f.inventory().GetAccounts()), 3)
	equal(t, f.inventory().GetLogins(), []*fleetv1.Login{{User: "u119"}})
}

func TestOddTextAndLongListsAreCut(t *testing.T) {
	f := newFakeMachine(t)
	f.start()
	f.write("/etc/passwd", passwd+"j\xf6rg\x1b:x:7:7::/:/"+strings.Repeat("ä", 1<<20)+"\n")
	f.after(checkInterval)
	f.expect("account j\ufffdrg was added")
	equal(t, f.inventory().GetAccounts()[2].GetShell(), "/"+strings.Repeat("ä", 127))
	f.start()
	f.expect()

	f.write("/etc/passwd", strings.Repeat(eve, 2*maxListLength))
	f.after(checkInterval)
	equal(t, f.unread("accounts"), "unsupported: only the first 1000 accounts are listed")
}

func TestRunDefersCostlySourcesAndOutlastsAStuckOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMachine(t)
		f.boot()
		f.c.sourceWait = time.Second
		release := make(chan struct{})
		f.c.sources = append(f.c.sources, &source{section: "stuck", interval: time.Hour, read: func(context.Context, readRequest) (reading, error) {
			<-release
			return reading{}, errors.New("back")
		}})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- f.c.Run(ctx) }()

		time.Sleep(checkInterval - time.Second)
		equal(t, f.inventory().GetPackageCount(), 1)
		equal(t, f.unread("updates"), "pending: the node has just started")
		time.Sleep(checkInterval + 2*time.Second)
		equal(t, f.unread("updates"), "unsupported: the machine has no package lists; apt-get update fetches them")
		time.Sleep(readTimeout)
		equal(t, f.unread("stuck"), "failed: reading it does not finish")
		close(release)
		time.Sleep(time.Minute)
		equal(t, f.unread("stuck"), "failed: back")
		cancel()
		check(t, <-done)
	})
}

func TestProgramsEndWithTheirChildren(t *testing.T) {
	f := newFakeMachine(t)
	f.programs["hang"] = "sleep 3600 & echo started; wait"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	equal(t, fmt.Sprint(f.runProgram(ctx, lineParser(func([]byte) { cancel() }), "hang")), "hang did not finish in time")
}

// BenchmarkFirstInventory and BenchmarkIdleMinute read the real machine.
func BenchmarkFirstInventory(b *testing.B) {
	measure(b, func() { realCollector(b).runRound(b.Context(), time.Now(), false) })
}

func BenchmarkIdleMinute(b *testing.B) {
	c, now := realCollector(b), time.Now()
	c.runRound(b.Context(), now, false)
	measure(b, func() {
		for range time.Minute / checkInterval {
			now = now.Add(checkInterval)
			c.runRound(b.Context(), now, false)
		}
	})
}

func realCollector(b *testing.B) *Collector {
	return New(Config{Dir: b.TempDir(), Outbox: &fakeOutbox{lanes: map[fleet.Lane][][]byte{}}})
}

// measure reports CPU time, that of programs included.
func measure(b *testing.B, do func()) {
	used := func() (ns int64) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var u syscall.Rusage
			_ = syscall.Getrusage(who, &u)
			ns += u.Utime.Nano() + u.Stime.Nano()
		}
		return ns
	}
	b.ReportAllocs()
	before := used()
	for b.Loop() {
		do()
	}
	b.ReportMetric(float64(used()-before)/1e6/float64(b.N), "cpu-ms/op")
}

package ping

import (
	"context"
	"errors"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"warren/fleet/series"
	"warren/internal/testing/netnstest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

func TestConformanceByTCP(t *testing.T) {
	server := httptest.NewServer(nil)
	defer server.Close()
	kindtest.Run(t, Kind(), kindtest.Device{Target: server.Listener.Addr().String(), OnlyConnects: true})
}

func TestConformanceByICMPFromBothSockets(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	for _, groups := range []string{"1 0", "0 0"} {
		netnstest.Sh(t, "sysctl -w net.ipv4.ping_group_range='"+groups+"'")
		for _, target := range []string{"127.0.0.1", "::1"} {
			kindtest.Run(t, Kind(), kindtest.Device{Target: target, OnlyConnects: true})
		}
	}
}

func TestLossIsMeasuredAndSilenceIsOffline(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Sh(t, `nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }
		add rule ip t in ip daddr 127.0.0.2 icmp type echo-request icmp sequence 3 drop
		add rule ip t in ip daddr 127.0.0.3 drop'`)
	poll := func(target string, limit time.Duration) (map[string]float64, error) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		r := kind.NewReading()
		err := kindtest.Open(t, Kind(), kindtest.Device{Target: target, Options: map[string]string{"count": "4"}}).Poll(ctx, r)
		return kindtest.Values(r), err
	}
	if got, err := poll("127.0.0.2", 2*time.Second); err != nil || got[series.ProbeLoss] != 0.25 || got[series.ProbeSeconds] <= 0 {
		t.Errorf("with one ping of four lost: %v, %v", got, err)
	}
	if got, err := poll("127.0.0.3", 200*time.Millisecond); err == nil || !strings.HasPrefix(err.Error(), "timeout: ") || len(got) != 1 || got[series.ProbeLoss] != 1 {
		t.Errorf("with all lost: %v, %v", got, err)
	}
	if _, err := poll("192.0.2.1", time.Second); err == nil || !strings.HasPrefix(err.Error(), "unreachable: ") {
		t.Errorf("without a route: %v", err)
	}
}

func TestAPollerWithoutThePrivilegeKnocksOnItsOwnSubnetsAndBlamesNoOtherDevice(t *testing.T) {
	if !netnstest.Enter(t) {
		return
	}
	netnstest.Sh(t, "sysctl -w net.ipv4.ping_group_range='1 0'")
	netnstest.Sh(t, `ip route add local 192.0.2.0/24 dev lo
		nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }; add rule ip t in ip daddr 127.0.0.3 drop'`)
	runtime.LockOSThread() // capabilities are a thread's, and this one ends with the test
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &new([2]unix.CapUserData)[0]); err != nil {
		t.Fatal(err)
	}
	poll := func(target string, limit time.Duration) (map[string]float64, error) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		r := kind.NewReading()
		err := kindtest.Open(t, Kind(), kindtest.Device{Target: target}).Poll(ctx, r)
		return kindtest.Values(r), err
	}
	for _, target := range []string{"127.0.0.2", "::1"} {
		if got, err := poll(target, time.Minute); err != nil || got[series.ProbeLoss] != 0 || got[series.ProbeSeconds] <= 0 {
			t.Errorf("the neighbour %s: %v, %v", target, got, err)
		}
	}
	if _, err := poll("127.0.0.3", 200*time.Millisecond); err == nil || errors.Is(err, kind.ErrUnable) || !strings.Contains(err.Error(), "ping_group_range") {
		t.Errorf("a silent neighbour: %v", err)
	}
	if _, err := poll("192.0.2.1", time.Minute); !errors.Is(err, kind.ErrUnable) || !strings.Contains(err.Error(), "ping_group_range") {
		t.Errorf("a host of another subnet, though it refuses connections: %v", err)
	}
}

//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"warren/test/harness"
)

const (
	// isolatedVariable tells this program that it runs in its own network namespace.
	isolatedVariable = "BENCH_SCALE_ISOLATED"
	// The processes whose traffic is counted run in these groups.
	deviceGroup, nebulaGroup = 61001, 61002
)

// isolate runs this program again in a new network namespace.
func isolate(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), isolatedVariable+"=1", "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err := cmd.Run()
	if cmd.ProcessState == nil || !cmd.ProcessState.Success() {
		return err
	}
	return nil
}

// counting counts the IP packets that a group's sockets send on loopback, and those to the ports
// from which they have sent. A packet within the group counts twice, once for each end.
const counting = `table inet countGROUP {
	counter total {}
	set datagrams { type inet_service; flags dynamic; }
	set streams { type inet_service . inet_service; flags dynamic, timeout; timeout 5m; }
	chain output {
		type filter hook output priority 0;
		oif != "lo" return
		meta skgid GROUP counter name "total"
		meta skgid GROUP meta l4proto udp add @datagrams { udp sport }
		meta skgid GROUP meta l4proto tcp update @streams { tcp sport . tcp dport }
		ip daddr 127.0.1.0/24 return
		udp dport @datagrams counter name "total"
		tcp dport . tcp sport @streams counter name "total"
	}
}
`

// prepareNamespace brings loopback up, and starts counting.
func prepareNamespace(ctx context.Context) error {
	if err := harness.RunJSON(exec.CommandContext(ctx, "ip", "link", "set", "lo", "up"), nil); err != nil {
		return err
	}
	for _, group := range []int{deviceGroup, nebulaGroup} {
		if err := nft(ctx, strings.ReplaceAll(counting, "GROUP", fmt.Sprint(group))); err != nil {
			return err
		}
	}
	return nil
}

func nft(ctx context.Context, rules string) error {
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules + "\n")
	return harness.RunJSON(cmd, nil)
}

// traffic is how many bytes a group has sent and received, with IP headers.
func traffic(ctx context.Context, group uint32) (bytes float64, err error) {
	var listed struct {
		Nftables []struct{ Counter struct{ Bytes float64 } }
	}
	err = harness.RunJSON(exec.CommandContext(ctx, "nft", "--json", "list", "counter", "inet", fmt.Sprint("count", group), "total"), &listed)
	for _, item := range listed.Nftables {
		bytes += item.Counter.Bytes
	}
	return bytes, err
}

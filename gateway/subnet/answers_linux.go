package subnet

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"warren/internal/retry"
)

// maxRestarts is how often in a row a child that ends within a minute is started again.
const maxRestarts = 20

var errNftEnded = errors.New("nft: it has ended")

// AnswerDirectly is for a machine that uses an exit. Until ctx ends, its UDP servers
// answer from the address that was asked, and so past the tunnel's device.
//
// A socket that listens on all addresses leaves the source to routing, which takes an
// answer for the start of a flow and gives it the overlay address. A table therefore
// notes who has asked which address, and puts that one back; the kernel then routes the
// packet again. The table is owned by a child nft (Linux 5.12, nftables 0.9.9). So no
// firewall flushes it, and it ends with that child's input even if the node is killed.
//
// A child that ends without a complaint, as one that is killed does, is started again.
func AnswerDirectly(ctx context.Context, device string) error {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Max: time.Minute}
	for restarts := 0; ; restarts++ {
		began := time.Now()
		err := holdAnswerTable(ctx, device)
		if time.Since(began) > backoff.Max {
			backoff.Reset()
			restarts = 0
		}
		if !errors.Is(err, errNftEnded) || restarts == maxRestarts {
			return err
		}
		if !backoff.Wait(ctx) {
			return nil
		}
	}
}

// holdAnswerTable runs one child, until that ends or ctx does.
func holdAnswerTable(ctx context.Context, device string) error {
	path := program("nft")
	if path == "" {
		return ErrNoNft
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	nft := exec.CommandContext(running, path, "--interactive")
	nft.Env = []string{"HOME=/nonexistent"} // for no history file
	input, err := nft.StdinPipe()
	if err != nil {
		return err
	}
	complaints, err := nft.StderrPipe()
	if err != nil {
		return err
	}
	if err := nft.Start(); err != nil {
		return err
	}
	fmt.Fprintln(input, answerRules(device)) // if nft has ended, it says why
	complaint := make([]byte, 200)
	n, _ := complaints.Read(complaint)
	stop()
	_ = nft.Wait()
	if ctx.Err() != nil {
		return nil
	}
	first, _, _ := strings.Cut(string(complaint[:n]), "\n")
	if first == "" {
		return errNftEnded
	}
	return fmt.Errorf("nft: %s", first)
}

// answerRules is one line, and so one transaction. The source is set before connection
// tracking sees the packet. Two minutes are what a NAT grants a flow (RFC 4787, REQ-5).
// An update leaves a map's value alone, so the entry goes when a flow asks a new address.
func answerRules(device string) string {
	const table = "inet warren-exit"
	rules := fmt.Sprintf(`add table %s { flags owner; };
		add chain %[1]s asked { type filter hook input priority 200; };
		add chain %[1]s answer { type route hook output priority raw; };
		add rule %[1]s asked meta l4proto != udp accept;
		add rule %[1]s asked iifname { "lo", %q } accept;
		add rule %[1]s asked fib daddr type != local accept;`, table, device)
	for _, f := range []struct{ ip, source, destination string }{
		{"ip", "ip saddr", "ip daddr"},
		{"ip6", "@nh,128,64", "@nh,256,64"}, // the lower halves: nft 1.0.6 cannot update a map with longer keys
	} {
		rules += strings.NewReplacer("TABLE", table, "DEVICE", strconv.Quote(device), "IP", f.ip,
			"QUESTION", f.source+" . udp sport . udp dport", "ANSWER", f.destination+" . udp dport . udp sport",
			"LIMITS", "flags dynamic, timeout; timeout 2m; size 65536;").Replace(`
			add map TABLE IP-asked { typeof QUESTION : IP daddr; LIMITS };
			add set TABLE IP-seen { typeof QUESTION . IP daddr; LIMITS };
			add rule TABLE asked QUESTION . IP daddr != @IP-seen delete @IP-asked { QUESTION : IP daddr };
			add rule TABLE asked update @IP-asked { QUESTION : IP daddr } update @IP-seen { QUESTION . IP daddr };
			add rule TABLE answer oifname DEVICE meta l4proto udp IP saddr set ANSWER map @IP-asked;`)
	}
	return strings.Join(strings.Fields(rules), " ")
}

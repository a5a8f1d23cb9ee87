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

// maxRestarts is how many times in a row nft is restarted after it has run for less than a minute.
const maxRestarts = 20

// errNftEnded means that nft exited without an error message.
var errNftEnded = errors.New("nft: it has ended")

// AnswerDirectly runs on a machine that uses an exit. Until ctx ends, it makes the machine's UDP
// servers answer from the address that the request was sent to, so that the answers bypass the
// tunnel interface named device.
//
// A socket that listens on all addresses lets routing choose the source address. Routing takes an
// answer for the start of a new flow, and gives it the overlay address. An nftables table therefore
// records the destination address of each request and makes it the source of the answer. The kernel
// then routes the packet again.
//
// A child nft process owns the table (this needs Linux 5.12 and nftables 0.9.9). So no firewall can
// flush the table, and it disappears when the child's input closes, even if the node is killed.
//
// A child that exits without an error message, for example because it was killed, is restarted.
func AnswerDirectly(ctx context.Context, device string) error {
	backoff := retry.Backoff{First: 100 * time.Millisecond, Max: time.Minute}
	for restarts := 0; ; restarts++ {
		started := time.Now()
		err := holdAnswerTable(ctx, device)
		if time.Since(started) > backoff.Max {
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

// holdAnswerTable runs one nft child that owns the table. It returns when the child exits or
// reports an error, or when ctx ends.
func holdAnswerTable(ctx context.Context, device string) error {
	path := findProgram("nft")
	if path == "" {
		return ErrNoNft
	}

	childCtx, stop := context.WithCancel(ctx)
	defer stop()
	nft := exec.CommandContext(childCtx, path, "--interactive")
	nft.Env = []string{"HOME=/nonexistent"} // keeps nft from writing a history file
	input, err := nft.StdinPipe()
	if err != nil {
		return err
	}
	stderr, err := nft.StderrPipe()
	if err != nil {
		return err
	}
	if err := nft.Start(); err != nil {
		return err
	}

	fmt.Fprintln(input, answerRules(device)) // if this fails, nft has exited and stderr says why
	// The read blocks until nft reports an error or exits.
	errorText := make([]byte, 200)
	n, _ := stderr.Read(errorText)
	stop()
	_ = nft.Wait()

	if ctx.Err() != nil {
		return nil
	}
	firstLine, _, _ := strings.Cut(string(errorText[:n]), "\n")
	if firstLine == "" {
		return errNftEnded
	}
	return fmt.Errorf("nft: %s", firstLine)
}

// answerRules returns the nft commands that create the table. They are on one line, so that nft
// applies them in one transaction.
//
// The rules set the source address before connection tracking sees the packet. Entries expire after
// two minutes, the time that a NAT grants a flow (RFC 4787, REQ-5). An nft update does not change
// the value of an existing map entry, so the entry is deleted when a flow sends to a different
// local address.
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
		// Only the lower halves of the addresses are used, because nft 1.0.6 cannot update a map
		// with longer keys.
		{"ip6", "@nh,128,64", "@nh,256,64"},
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

package subnet

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// program is the path of a program, or empty. Not every PATH has the sbin folders.
func program(name string) string {
	for _, dir := range []string{"", "/usr/local/sbin/", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path
		}
	}
	return ""
}

func run(ctx context.Context, input, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var complaint strings.Builder
	cmd := exec.CommandContext(ctx, cmp.Or(program(name), name), args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		first, _, _ := strings.Cut(complaint.String(), "\n")
		return "", fmt.Errorf("%s: %.200s (%w)", name, first, err)
	}
	return string(out), nil
}

// generation rises by one with every change of any nftables table; 0 is unknown.
func generation() uint32 {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return 0
	}
	defer conn.Close()
	const header = 4 // struct nfgenmsg
	answers, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request},
		Data:   make([]byte, header),
	})
	if err != nil || len(answers) == 0 || len(answers[0].Data) < header {
		return 0
	}
	attributes, _ := netlink.UnmarshalAttributes(answers[0].Data[header:])
	for _, a := range attributes {
		if a.Type == unix.NFTA_GEN_ID && len(a.Data) == 4 {
			return binary.BigEndian.Uint32(a.Data)
		}
	}
	return 0
}

// nftTables are the other nftables tables, those of iptables-nft included.
func nftTables(ctx context.Context) []*table {
	text, _ := run(ctx, "", "nft", "--stateless", "--terse", "list", "ruleset") // what cannot be read is not judged
	var out []*table
	for _, t := range parseNft(text) {
		for _, f := range families() {
			isFilterTable := t.family == string(f) && t.name == "filter"
			if isFilterTable && (t.chains["FORWARD"] != nil || t.chains["INPUT"] != nil) {
				t.iptables = iptablesFor(ctx, f, "nft", "nf_tables")
			}
		}
		out = append(out, t)
	}
	return out
}

func legacyTables(ctx context.Context) []*table {
	var out []*table
	for _, f := range families() {
		// Asking iptables for a table that is not in use would create it.
		inUse, _ := os.ReadFile("/proc/net/" + string(f) + "_tables_names")
		if !slices.Contains(strings.Fields(string(inUse)), "filter") {
			continue
		}
		if command := iptablesFor(ctx, f, "legacy", "legacy"); command != "" {
			out = append(out, savedTable(ctx, f, command))
		}
	}
	return out
}

// hostTables are the tables of all firewalls. ufw works without nft, and iptables then lists its tables.
func hostTables(ctx context.Context) []*table {
	tables := legacyTables(ctx)
	if program("nft") != "" {
		return append(tables, nftTables(ctx)...)
	}
	for _, f := range families() {
		if command := iptablesFor(ctx, f, "nft", "nf_tables"); command != "" {
			tables = append(tables, savedTable(ctx, f, command))
		}
	}
	return tables
}

// savedTable reads the filter table that an iptables command edits.
func savedTable(ctx context.Context, f family, command string) *table {
	text, _ := run(ctx, "", command+"-save", "-t", "filter") // what cannot be read is not judged
	t := parseIptables(text)
	t.family = string(f)
	t.iptables = command
	return t
}

// iptablesFor names the command that edits one back end's tables, or nothing.
func iptablesFor(ctx context.Context, f family, suffix, backend string) string {
	name := string(f) + "tables"
	if version, _ := run(ctx, "", name, "--version"); strings.Contains(version, backend) {
		return name
	}
	if name += "-" + suffix; program(name) != "" {
		return name
	}
	return ""
}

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

// findProgram returns the path of a program, or "" if it is not installed. It also looks in the
// sbin folders, which not every PATH includes.
func findProgram(name string) string {
	for _, dir := range []string{"", "/usr/local/sbin/", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path
		}
	}
	return ""
}

// runProgram runs a program with input on its standard input, and returns its standard output.
func runProgram(ctx context.Context, input, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()

	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, cmp.Or(findProgram(name), name), args...)
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr

	out, err := cmd.Output()
	if err != nil {
		firstLine, _, _ := strings.Cut(stderr.String(), "\n")
		return "", fmt.Errorf("%s: %.200s (%w)", name, firstLine, err)
	}
	return string(out), nil
}

// rulesetGeneration returns the kernel's counter that rises by one with every change to any
// nftables table. It returns 0 if the counter cannot be read.
func rulesetGeneration() uint32 {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return 0
	}
	defer conn.Close()

	const headerSize = 4 // struct nfgenmsg
	answers, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN, Flags: netlink.Request},
		Data:   make([]byte, headerSize),
	})
	if err != nil || len(answers) == 0 || len(answers[0].Data) < headerSize {
		return 0
	}

	attributes, _ := netlink.UnmarshalAttributes(answers[0].Data[headerSize:])
	for _, a := range attributes {
		if a.Type == unix.NFTA_GEN_ID && len(a.Data) == 4 {
			return binary.BigEndian.Uint32(a.Data)
		}
	}
	return 0
}

// nftTables returns the nftables tables of other programs, including those of iptables-nft.
func nftTables(ctx context.Context) []*table {
	// Rules that cannot be read are not checked.
	text, _ := runProgram(ctx, "", "nft", "--stateless", "--terse", "list", "ruleset")
	var out []*table
	for _, t := range parseNft(text) {
		for _, f := range allFamilies() {
			isFilterTable := t.family == string(f) && t.name == "filter"
			if isFilterTable && (t.chains["FORWARD"] != nil || t.chains["INPUT"] != nil) {
				t.iptablesCommand = findIptables(ctx, f, "nft", "nf_tables")
			}
		}
		out = append(out, t)
	}
	return out
}

// legacyTables returns the filter tables of legacy iptables that are in use.
func legacyTables(ctx context.Context) []*table {
	var out []*table
	for _, f := range allFamilies() {
		// Asking iptables for a table that is not in use would create it.
		inUse, _ := os.ReadFile("/proc/net/" + string(f) + "_tables_names")
		if !slices.Contains(strings.Fields(string(inUse)), "filter") {
			continue
		}
		if command := findIptables(ctx, f, "legacy", "legacy"); command != "" {
			out = append(out, readFilterTable(ctx, f, command))
		}
	}
	return out
}

// hostTables returns the tables of all firewalls on this machine. A firewall such as ufw works
// without the nft program. If nft is missing, iptables lists the tables instead.
func hostTables(ctx context.Context) []*table {
	tables := legacyTables(ctx)
	if findProgram("nft") != "" {
		return append(tables, nftTables(ctx)...)
	}

	for _, f := range allFamilies() {
		if command := findIptables(ctx, f, "nft", "nf_tables"); command != "" {
			tables = append(tables, readFilterTable(ctx, f, command))
		}
	}
	return tables
}

// readFilterTable reads the filter table that the given iptables command edits.
func readFilterTable(ctx context.Context, f family, command string) *table {
	// Rules that cannot be read are not checked.
	text, _ := runProgram(ctx, "", command+"-save", "-t", "filter")
	t := parseIptables(text)
	t.family = string(f)
	t.iptablesCommand = command
	return t
}

// findIptables returns the name of the iptables command for a family and a back end, or "" if there
// is none. It prefers the plain command if that command's version text mentions backend, and
// otherwise looks for the command with the suffix, such as iptables-legacy.
func findIptables(ctx context.Context, f family, suffix, backend string) string {
	name := string(f) + "tables"
	if version, _ := runProgram(ctx, "", name, "--version"); strings.Contains(version, backend) {
		return name
	}
	if name += "-" + suffix; findProgram(name) != "" {
		return name
	}
	return ""
}

package resolver

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"

	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/names"
)

// SystemHosts is the path of the system's hosts file.
const SystemHosts = "/etc/hosts"

const (
	// A block starts with "# BEGIN warren DOMAIN NODE" and ends with "# END warren DOMAIN".
	beginMark = "# BEGIN warren "
	endMark   = "# END warren "
	// maxHosts bounds the file, in bytes. Ad blockers fill it with megabytes.
	maxHosts = 64 << 20
)

// HostsFile is a hosts(5) file, in which a node keeps one block.
type HostsFile struct {
	Path string
	Node identity.NodeID
	// Unconfined runs a function outside the read-only view that a service has of the
	// system's files; nil where the node may not leave it.
	Unconfined func(func() error) error
}

// write puts the mesh's names in the place of any block of its domain.
func (h HostsFile) write(log trust.Shown) error {
	own := names.Domain(log)
	block := fmt.Appendf(nil, "%s%s %s\n", beginMark, own, h.Node.Short())
	for r := range names.All(log) {
		for _, a := range slices.Backward(r.Addresses) { // some programs take the first line only
			block = fmt.Appendf(a.AppendTo(block), "\t%s\n", r.Name)
		}
	}
	block = fmt.Appendf(block, "%s%s\n", endMark, own)
	return h.edit(func(text []byte) []byte {
		return splice(text, block, func(domain, _ string) bool { return domain == own })
	})
}

// Remove takes out the block that this node wrote. That of another node on the machine
// stays.
func (h HostsFile) Remove() error {
	return h.edit(func(text []byte) []byte {
		return splice(text, nil, func(_, node string) bool { return node == h.Node.Short() })
	})
}

// edit opens the file for writing only if change makes a difference.
func (h HostsFile) edit(change func([]byte) []byte) error {
	var text []byte
	f, err := os.Open(h.Path)
	if err == nil {
		defer f.Close()
		text, err = readHosts(f)
	}
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if bytes.Equal(change(text), text) {
		return nil
	}
	return h.rewrite(change)
}

func readHosts(f *os.File) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(f, maxHosts+1))
	if len(text) > maxHosts {
		return nil, fmt.Errorf("%s is larger than %d MiB", f.Name(), maxHosts>>20)
	}
	return text, err
}

// splice removes the blocks that match, and puts block where the first was. Lines that
// somebody else wrote into a block stay.
func splice(text, block []byte, match func(domain, node string) bool) []byte {
	out := make([]byte, 0, len(text)+len(block))
	var domain string // of the block that is being removed
	var ended bool    // its last line is still there
	for line := range bytes.Lines(text) {
		text = text[len(line):]
		bare := bytes.TrimSpace(line)
		if rest, ok := bytes.CutPrefix(bare, []byte(beginMark)); ok {
			domain = ""
			if d, node, _ := bytes.Cut(rest, []byte(" ")); match(string(d), string(node)) {
				domain = string(d)
				inside, _, _ := bytes.Cut(text, []byte(beginMark))
				ended = bytes.Contains(inside, []byte(endMark+domain))
				out = append(out, block...)
				block = nil
				continue
			}
		}
		switch {
		case domain == "":
		case string(bare) == endMark+domain:
			domain = ""
			continue
		case bytes.HasSuffix(bare, []byte("."+domain)) && len(bytes.Fields(bare)) == 2:
			continue
		case !ended:
			domain = ""
		}
		out = append(out, line...)
	}
	// A last line without a line end stays the last, and so needs none.
	return slices.Insert(out, bytes.LastIndexByte(out, '\n')+1, block...)
}

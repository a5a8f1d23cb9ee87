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
	// maxHostsFileSize limits the file, in bytes. Ad blockers fill it with megabytes.
	maxHostsFileSize = 64 << 20
)

// HostsFile is a hosts(5) file in which a node keeps one block of lines with the mesh's names.
type HostsFile struct {
	Path string
	Node identity.NodeID
	// Unconfined runs a function outside the read-only view that a service has of the system's
	// files. It is nil if the node may not leave that view.
	Unconfined func(func() error) error
}

// writeBlock writes the mesh's names to the file, replacing any existing block for the mesh's
// domain.
func (h HostsFile) writeBlock(log trust.Shown) error {
	meshDomain := names.Domain(log)
	block := fmt.Appendf(nil, "%s%s %s\n", beginMark, meshDomain, h.Node.Short())
	for r := range names.All(log) {
		// The order matters, because some programs use only a name's first line.
		for _, a := range slices.Backward(r.Addresses) {
			block = fmt.Appendf(a.AppendTo(block), "\t%s\n", r.Name)
		}
	}
	block = fmt.Appendf(block, "%s%s\n", endMark, meshDomain)

	return h.applyChange(func(text []byte) []byte {
		return replaceBlocks(text, block, func(domain, _ string) bool { return domain == meshDomain })
	})
}

// Remove removes the block that this node wrote. It leaves the blocks of other nodes on the
// machine.
func (h HostsFile) Remove() error {
	return h.applyChange(func(text []byte) []byte {
		return replaceBlocks(text, nil, func(_, node string) bool { return node == h.Node.Short() })
	})
}

// applyChange replaces the file's text with the result of change. It opens the file for writing
// only if that result differs.
func (h HostsFile) applyChange(change func([]byte) []byte) error {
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
	return h.rewriteFile(change)
}

func readHosts(f *os.File) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(f, maxHostsFileSize+1))
	if len(text) > maxHostsFileSize {
		return nil, fmt.Errorf("%s is larger than %d MiB", f.Name(), maxHostsFileSize>>20)
	}
	return text, err
}

// replaceBlocks removes from text the blocks for which match is true, and puts block where the
// first of them was, or else at the end. It keeps the lines that somebody else wrote into a block.
func replaceBlocks(text, block []byte, match func(domain, node string) bool) []byte {
	out := make([]byte, 0, len(text)+len(block))
	var domain string   // of the block being removed; empty outside one
	var hasEndMark bool // that block still has its end mark

	for line := range bytes.Lines(text) {
		// text keeps only the lines that follow, so that the end mark can be looked for in them.
		text = text[len(line):]
		trimmed := bytes.TrimSpace(line)
		if rest, ok := bytes.CutPrefix(trimmed, []byte(beginMark)); ok {
			domain = ""
			if d, node, _ := bytes.Cut(rest, []byte(" ")); match(string(d), string(node)) {
				domain = string(d)
				untilNextBlock, _, _ := bytes.Cut(text, []byte(beginMark))
				hasEndMark = bytes.Contains(untilNextBlock, []byte(endMark+domain))
				out = append(out, block...)
				block = nil
				continue
			}
		}

		// Inside a block, drop the end mark and warren's own lines. If the end mark is missing, the
		// first foreign line ends the block.
		switch {
		case domain == "":
		case string(trimmed) == endMark+domain:
			domain = ""
			continue
		case bytes.HasSuffix(trimmed, []byte("."+domain)) && len(bytes.Fields(trimmed)) == 2:
			continue
		case !hasEndMark:
			domain = ""
		}
		out = append(out, line...)
	}

	// If block is not placed yet, it goes after the last complete line. A last line without a
	// newline stays last, and so needs no newline.
	return slices.Insert(out, bytes.LastIndexByte(out, '\n')+1, block...)
}

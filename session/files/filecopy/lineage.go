package filecopy

import (
	"cmp"
	"crypto/sha256"
	"io/fs"
	"os"
	"slices"
)

// markSize is the length of one mark, in bytes.
const markSize = 16

// marks stand for files, one after the other. Paths cannot tell whether a copy would
// overwrite or enter its own source: the two ends may be one machine under two names,
// users or links.
type marks string

func (all marks) has(mark marks) bool {
	for ; len(all) >= markSize; all = all[markSize:] {
		if all[:markSize] == mark {
			return true
		}
	}
	return false
}

// markKey makes marks that are equal at both ends only for the same file, and tell
// nothing else. It is nil, and its marks are empty, on a system that cannot identify files.
type markKey []byte

func (o order) markKey() markKey {
	machine := thisMachine()
	if machine == nil {
		return nil
	}
	return slices.Concat(o.key[:], machine)
}

func (k markKey) mark(id []byte) marks {
	if k == nil {
		return ""
	}
	h := sha256.Sum256(slices.Concat([]byte(k), id))
	return marks(h[:markSize])
}

func (k markKey) machine() marks { return k.mark(nil) }

// file is empty for a nil info.
func (k markKey) file(info fs.FileInfo) marks {
	if info == nil {
		return ""
	}
	return k.mark(identify(info))
}

// lineage marks the machine, the target's folder and each above it. A source with one
// of these marks would be copied into itself, until the disk is full.
func (k markKey) lineage(dir folder) marks {
	all := k.machine()
	var below fs.FileInfo
	for name := cmp.Or(dir.Name(), "."); len(all) < maxPath; name += "/.." {
		info, err := os.Stat(name)
		if err != nil || os.SameFile(info, below) {
			break
		}
		all += k.file(info)
		below = info
	}
	return all
}

// origin marks a source and what it links to, if the receiver is this machine.
func (s *sender) origin(e entry) string {
	if !s.sameMachine {
		return ""
	}
	return string(s.markKey.file(e.info) + s.markKey.file(linkedTo(e.dir, e.name, e.info)))
}

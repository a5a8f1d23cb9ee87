package filecopy

import (
	"cmp"
	"crypto/sha256"
	"io/fs"
	"os"
	"slices"
)

// fileIDSize is the length of one file ID, in bytes.
const fileIDSize = 16

// fileIDs is a concatenation of opaque IDs of files. They reveal whether a copy would overwrite its
// own source or copy into it. Paths cannot, because the two ends may be one machine under two
// names, users or links.
type fileIDs string

func (ids fileIDs) containsID(id fileIDs) bool {
	for ; len(ids) >= fileIDSize; ids = ids[fileIDSize:] {
		if ids[:fileIDSize] == id {
			return true
		}
	}
	return false
}

// fileIDKey derives IDs that are equal at both ends only for the same file, and reveal nothing
// else. On a system that cannot identify files the key is nil, and its IDs are empty.
type fileIDKey []byte

func (job endpointJob) newIDKey() fileIDKey {
	machine := thisMachine()
	if machine == nil {
		return nil
	}
	return slices.Concat(job.key[:], machine)
}

func (k fileIDKey) deriveID(id []byte) fileIDs {
	if k == nil {
		return ""
	}
	h := sha256.Sum256(slices.Concat([]byte(k), id))
	return fileIDs(h[:fileIDSize])
}

func (k fileIDKey) machineID() fileIDs { return k.deriveID(nil) }

// fileID returns the ID of a file, or an empty ID if info is nil.
func (k fileIDKey) fileID(info fs.FileInfo) fileIDs {
	if info == nil {
		return ""
	}
	return k.deriveID(fileIdentity(info))
}

// lineageIDs returns the IDs of the machine, the target folder dir and all its ancestors. A source
// with one of these IDs would be copied into itself until the disk is full.
func (k fileIDKey) lineageIDs(dir folder) fileIDs {
	all := k.machineID()
	var child fs.FileInfo
	for name := cmp.Or(dir.Name(), "."); len(all) < maxPath; name += "/.." {
		info, err := os.Stat(name)
		if err != nil || os.SameFile(info, child) {
			break
		}
		all += k.fileID(info)
		child = info
	}
	return all
}

// originIDs returns the IDs of a source and of its link target, if the receiver is on this machine.
func (s *sender) originIDs(e entry) string {
	if !s.sameMachine {
		return ""
	}
	return string(s.idKey.fileID(e.info) + s.idKey.fileID(linkedTo(e.dir, e.name, e.info)))
}

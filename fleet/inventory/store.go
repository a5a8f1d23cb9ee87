package inventory

import (
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"warren/internal/disk"
)

// store keeps the files in the collector's folder. A file that is set stays in memory until a flush
// has written it.
type store struct {
	dir       string
	unwritten map[string][]byte
}

const (
	stateFile    = "state.json"
	packagesFile = "packages" // a PackageList
	sentFile     = "sent"     // a SharingStatus with only its log
)

// get returns a file's contents, or nil if it cannot be read. The collector then starts afresh.
func (s store) get(name string) []byte {
	if data, ok := s.unwritten[name]; ok {
		return data
	}
	data, _ := os.ReadFile(filepath.Join(s.dir, name))
	return data
}

func (s store) set(name string, data []byte) { s.unwritten[name] = data }

// getMessage decodes a file into a message, and reports whether it succeeded.
func (s store) getMessage(name string, into proto.Message) bool {
	data := s.get(name)
	return len(data) > 0 && proto.Unmarshal(data, into) == nil
}

func (s store) setMessage(name string, m proto.Message) {
	data, _ := proto.Marshal(m) // fails only on invalid UTF-8, which sanitiseText has removed
	s.set(name, data)
}

func (s store) flush() error {
	for name, data := range s.unwritten {
		if err := disk.Save(filepath.Join(s.dir, name), data); err != nil {
			return err
		}
		delete(s.unwritten, name)
	}
	return nil
}

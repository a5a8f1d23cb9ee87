package signed

import (
	"sync"

	"warren/consensus/document"
)

// Index keeps the sources of a controller's documents decoded. The zero value is ready, and
// it is safe for concurrent use.
type Index struct {
	mu       sync.Mutex
	sequence uint64
	sources  []Source
}

// Sources returns the sources in force in set, sorted by name. The list is shared, and must not be
// changed. An unchanged source has the same pointers in every list.
func (x *Index) Sources(set document.Set) []Source {
	x.mu.Lock()
	defer x.mu.Unlock()
	if set.Sequence() == x.sequence {
		return x.sources
	}
	known := x.sources
	x.sequence = set.Sequence()
	x.sources = make([]Source, 0, len(known)+1)
	for v := range set.Newest() {
		if v.Kind != document.Source {
			continue
		}
		for len(known) > 0 && known[0].Version.Name < v.Name {
			known = known[1:]
		}
		if len(known) > 0 && known[0].Version.Hash == v.Hash {
			x.sources = append(x.sources, known[0])
		} else if s, err := FromDocument(v); err == nil { // else it is deleted, or not what warren writes
			x.sources = append(x.sources, s)
		}
	}
	return x.sources
}

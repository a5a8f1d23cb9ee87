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
	known := make(map[[32]byte]Source, len(x.sources))
	for _, s := range x.sources {
		known[s.Version.Hash] = s
	}
	x.sequence = set.Sequence()
	x.sources = nil
	for v := range set.Newest() {
		if s, ok := known[v.Hash]; ok {
			x.sources = append(x.sources, s)
		} else if v.Kind == document.Source {
			if s, err := FromDocument(v); err == nil { // else it is deleted, or not what warren writes
				x.sources = append(x.sources, s)
			}
		}
	}
	return x.sources
}

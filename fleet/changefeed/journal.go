package changefeed

import "sort"

// Journal lists keys in the order of their latest change. The zero value is empty. It is not safe
// for concurrent use.
type Journal[K comparable] struct {
	// changes is sorted by version. An entry is outdated if its version is not its key's in latest.
	changes []Change[K]
	// latest maps a key to the version of its last change.
	latest map[K]uint64
}

// Change says that a key has changed.
type Change[K comparable] struct {
	Key     K
	Version uint64
}

// Add records a change of key. version must be greater than j.Version().
func (j *Journal[K]) Add(key K, version uint64) {
	if j.latest == nil {
		j.latest = map[K]uint64{}
	}
	j.latest[key] = version
	j.changes = append(j.changes, Change[K]{key, version})
	// Drop the outdated entries once they are the majority.
	if len(j.changes) > 2*len(j.latest) {
		j.changes = j.Since(0, len(j.changes))
	}
}

// Forget removes key from the journal. Copiers do not learn of the removal.
func (j *Journal[K]) Forget(key K) { delete(j.latest, key) }

// Version returns the version of the last change, or 0.
func (j *Journal[K]) Version() uint64 {
	if len(j.changes) == 0 {
		return 0
	}
	return j.changes[len(j.changes)-1].Version
}

// Since returns the latest change of each key that has changed after version. It returns at most
// limit changes, the oldest first.
func (j *Journal[K]) Since(version uint64, limit int) (changes []Change[K]) {
	start := sort.Search(len(j.changes), func(i int) bool { return j.changes[i].Version > version })
	for _, c := range j.changes[start:] {
		if len(changes) == limit {
			break
		}
		if j.latest[c.Key] == c.Version {
			changes = append(changes, c)
		}
	}
	return changes
}

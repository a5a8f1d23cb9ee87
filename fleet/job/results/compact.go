package results

import (
	"bufio"
	"cmp"
	"os"
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/disk"
	"warren/mesh/identity"
)

// A controller appends job results to one file, and has an index entry for each in memory. Two
// sizes are limited: the file, and the weight, which is the size of the entries without their
// output. Compaction cuts the weight and the output to 3/8 of MaxBytes each.

// compact rewrites the results file without replaced and expired entries, and evicts output and
// entries that exceed the size budget. Unless routine is set, it acts only if the store is over a
// limit.
func (s *Store) compact(routine bool) error {
	inForce := s.cfg.InForce()
	cutoff := s.cfg.Clock.Earliest().Add(-Retention).UnixMilli() // errs early if the clock is in doubt

	s.loaded.Do(s.loadFile)
	s.mu.Lock()
	defer s.mu.Unlock()

	full := s.fileSize > s.fileSizeLimit || s.weight > s.weightLimit
	if !full && !routine {
		return nil
	}

	// isNeeded reports whether an entry must stay whatever its age or size. While the controllers
	// still hand a job out, they need each machine's newest result, and run 0, which records that
	// the machine has the job. They never hand out a direct job, which its author's node
	// distributes.
	isNeeded := func(e *Entry) bool {
		isJobInForce := !e.owner.Direct() && inForce(e.Job, e.Version)
		return isJobInForce && (e.Run == 0 || e.owner.byNode[e.Node][0] == e)
	}
	kept := slices.DeleteFunc(slices.Clone(s.entries), func(e *Entry) bool { return e.dropped || e.Time < cutoff && !isNeeded(e) })
	if len(kept) == len(s.entries) && !full {
		return nil
	}

	// Remove the entries that exceed the budget for weight, except the needed ones. Of the
	// remaining entries, those that exceed the budget for output lose only their output.
	evicted := entriesOverBudget(slices.DeleteFunc(slices.Clone(kept), isNeeded), (*Entry).weight, s.cfg.MaxBytes*3/8)
	kept = slices.DeleteFunc(kept, func(e *Entry) bool { return evicted[e] })
	stripped := entriesOverBudget(kept, func(e *Entry) int64 { return int64(e.outputSize) }, s.cfg.MaxBytes*3/8)
	s.err = s.rewriteFile(kept, stripped)

	// Leave headroom, since the needed entries may exceed the limits, and a disk may stay full.
	s.fileSizeLimit = max(s.cfg.MaxBytes, s.fileSize*5/4)
	s.weightLimit = max(s.cfg.MaxBytes/2, s.weight*5/4)
	return s.err
}

// entriesOverBudget returns the entries that do not fit into a budget which the reporting machines
// share evenly. Each machine keeps its newest entries.
func entriesOverBudget(entries []*Entry, size func(*Entry) int64, budget int64) map[*Entry]bool {
	type ranked struct {
		*Entry
		used int64 // size of this entry and of the same machine's newer entries
	}
	all := make([]ranked, len(entries))
	used := map[identity.NodeID]int64{}
	for i, e := range entries {
		all[i].Entry = e
	}

	slices.SortFunc(all, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(b.sequence, a.sequence)) })
	for i, e := range all {
		reporter := cmp.Or(job.PollerOf(e.Polled), e.Node) // a device without an agent is charged to its poller
		used[reporter] += size(e.Entry)
		all[i].used = used[reporter]
	}

	// Spend the budget in the order of that running total, so the largest users lose entries first.
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.used, b.used) })
	overBudget := map[*Entry]bool{}
	for _, e := range all {
		budget -= size(e.Entry)
		if budget < 0 {
			overBudget[e.Entry] = true
		}
	}
	return overBudget
}

// rewriteFile replaces the file and the index with the kept entries. Entries in stripped lose
// their output and changes. After an error, the file and the index are unchanged.
func (s *Store) rewriteFile(kept []*Entry, stripped map[*Entry]bool) error {
	oldFile, err := os.Open(s.cfg.File)
	if err != nil {
		return err
	}
	defer oldFile.Close()

	// Copy the readable entries. Their new locations take effect only once the file is replaced.
	locations := make([]Entry, len(kept))
	var end int64
	err = disk.ReplaceFunc(s.cfg.File, 0o600, disk.SyncFile, func(newFile *os.File) error {
		w := bufio.NewWriterSize(newFile, 256<<10)
		write := func(frame []byte) {
			_, _ = w.Write(frame) // Flush reports the error
			end += int64(len(frame))
		}

		for i, e := range kept {
			stored, err := readStoredResult(oldFile, e)
			locations[i].dropped = err != nil || stored == nil
			if locations[i].dropped {
				continue
			}
			if stripped[e] {
				r := stored.GetResult()
				r.Stdout = nil
				r.Stderr = nil
				r.Changes = nil
			}
			write(locations[i].appendResultFrame(nil, end, stored))
		}

		for _, c := range s.cursors { // how far each sender's results have been stored
			write(appendFrame(nil, &jobv1.ResultRecord{What: &jobv1.ResultRecord_Cursor{Cursor: c}}))
		}
		return w.Flush()
	})
	if err != nil {
		return err
	}

	// Rebuild the index.
	for _, r := range s.jobs {
		clear(r.byNode)
	}
	s.entries = nil
	s.fileSize = end
	s.weight = 0

	for i, e := range kept {
		if p := locations[i]; !p.dropped {
			e.offset = p.offset
			e.size = p.size
			e.outputSize = p.outputSize
			e.owner.byNode[e.Node] = s.insertSorted(e.owner.byNode[e.Node], e)
			s.entries = append(s.entries, e)
			s.weight += e.weight()
		}
	}

	for j, r := range s.jobs {
		if len(r.byNode) == 0 {
			delete(s.jobs, j)
		}
	}
	return nil
}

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

// compact writes the file anew, with what is worth its room. Unless it is routine, it
// does so only where a limit is passed.
func (s *Store) compact(routine bool) error {
	inForce := s.cfg.InForce()
	old := s.cfg.Clock.Earliest().Add(-Retention).UnixMilli()
	s.loaded.Do(s.load)
	s.mu.Lock()
	defer s.mu.Unlock()
	full := s.end > s.endLimit || s.weight > s.weightLimit
	if !full && !routine {
		return nil
	}
	needed := func(e *Entry) bool {
		return !e.of.Direct() && inForce(e.Job, e.Version) && (e.Run == 0 || e.of.byNode[e.Node][0] == e)
	}
	kept := slices.DeleteFunc(slices.Clone(s.order), func(e *Entry) bool { return e.gone || e.Time < old && !needed(e) })
	if len(kept) == len(s.order) && !full {
		return nil
	}
	evicted := excess(slices.DeleteFunc(slices.Clone(kept), needed), (*Entry).weight, s.cfg.MaxBytes*3/8)
	kept = slices.DeleteFunc(kept, func(e *Entry) bool { return evicted[e] })
	s.err = s.rewrite(kept, excess(kept, func(e *Entry) int64 { return int64(e.bulk) }, s.cfg.MaxBytes*3/8))
	// What is needed may be more than the limits, and a disk may stay full.
	s.endLimit = max(s.cfg.MaxBytes, s.end*5/4)
	s.weightLimit = max(s.cfg.MaxBytes/2, s.weight*5/4)
	return s.err
}

// excess are the entries that do not fit into a budget which machines share evenly.
// Each keeps its newest.
func excess(entries []*Entry, size func(*Entry) int64, budget int64) map[*Entry]bool {
	type ranked struct {
		*Entry
		used int64 // by it and the machine's newer ones
	}
	all := make([]ranked, len(entries))
	used := map[identity.NodeID]int64{}
	for i, e := range entries {
		all[i].Entry = e
	}
	slices.SortFunc(all, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(b.sequence, a.sequence)) })
	for i, e := range all {
		reporter := cmp.Or(job.PollerOf(e.Polled), e.Node)
		used[reporter] += size(e.Entry)
		all[i].used = used[reporter]
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.used, b.used) })
	out := map[*Entry]bool{}
	for _, e := range all {
		if budget -= size(e.Entry); budget < 0 {
			out[e.Entry] = true
		}
	}
	return out
}

// rewrite replaces the file and the index by the kept entries, of which the stripped
// lose their output and changes. After an error both are as they were.
func (s *Store) rewrite(kept []*Entry, stripped map[*Entry]bool) error {
	from, err := os.Open(s.cfg.File)
	if err != nil {
		return err
	}
	defer from.Close()
	places := make([]Entry, len(kept))
	var end int64
	err = disk.ReplaceFunc(s.cfg.File, 0o600, disk.SyncFile, func(to *os.File) error {
		w := bufio.NewWriterSize(to, 256<<10)
		write := func(frame []byte) {
			_, _ = w.Write(frame) // Flush tells
			end += int64(len(frame))
		}
		for i, e := range kept {
			stored, err := readAt(from, e)
			if places[i].gone = err != nil || stored == nil; places[i].gone {
				continue
			}
			if stripped[e] {
				r := stored.GetResult()
				r.Stdout = nil
				r.Stderr = nil
				r.Changes = nil
			}
			write(places[i].place(nil, end, stored))
		}
		for _, c := range s.cursors {
			write(appendFrame(nil, &jobv1.ResultRecord{What: &jobv1.ResultRecord_Cursor{Cursor: c}}))
		}
		return w.Flush()
	})
	if err != nil {
		return err
	}
	for _, r := range s.jobs {
		clear(r.byNode)
	}
	s.order = nil
	s.end = end
	s.weight = 0
	for i, e := range kept {
		if p := places[i]; !p.gone {
			e.at = p.at
			e.size = p.size
			e.bulk = p.bulk
			e.of.byNode[e.Node] = s.insert(e.of.byNode[e.Node], e)
			s.order = append(s.order, e)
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

package history

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/disk"
	"warren/internal/retry"
)

const (
	recordEvery = 10 * time.Second
	saveEvery   = 5 * time.Minute
	// maxUnsaved is how many days wait in memory while the disk takes nothing.
	maxUnsaved = 10
	// maxNotes bounds one request of the node, in bytes.
	maxNotes = 256 << 20
)

// Engine is what the history asks the alert engine. Any goroutine may call it.
type Engine interface {
	Alerts() (alerts []*fleetv1.Alert, known bool)
	Maintenance(now time.Time) func(*fleetv1.Machine) bool
	CutOff() bool
}

// Config is what a History works with.
type Config struct {
	// Dir is made when there is something to save.
	Dir    string
	Engine Engine
	// Peers reaches another controller at http://NODEID. It may be nil, and so may Log.
	Peers *http.Client
	Log   *slog.Logger
}

// History is one controller's history. It is safe for concurrent use.
type History struct {
	cfg Config
	log *slog.Logger

	// files is held while a day is read or saved, and is taken before mu.
	files   sync.Mutex
	digests map[date]string
	// merged has the digests of the other controllers' files that this one's include.
	merged map[peerDay]string

	mu     sync.Mutex
	roster *fleet.Roster
	// unsaved is what the files lack, and recorded the time up to which it reaches.
	unsaved  map[date]*Day
	recorded int64
	// ahead has the machines that are recorded further than that, and how far.
	ahead map[string]int64
	open  map[subject]openIncident
	// ended has the ends of the last day's incidents, which a new one must not overlap.
	ended   map[subject]int64
	saveErr error
}

// New finds the incidents that were open when the program last ran.
func New(cfg Config) *History {
	h := &History{
		cfg: cfg, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "history"), roster: fleet.NewRoster(nil),
		digests: map[date]string{}, merged: map[peerDay]string{}, unsaved: map[date]*Day{},
		ahead: map[string]int64{}, open: map[subject]openIncident{}, ended: map[subject]int64{},
	}
	h.reopen()
	return h
}

// Apply takes a new roster. The time until now is recorded by the old one.
func (h *History) Apply(roster *fleet.Roster) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if !h.recordChanges(roster, now.Unix()) {
		h.record(now)
		h.recorded = now.Unix()
	}
	h.roster = roster
}

// Roster is the newest one.
func (h *History) Roster() *fleet.Roster {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.roster
}

// Run records, saves and copies from the other controllers until ctx ends.
func (h *History) Run(ctx context.Context) error {
	var copying sync.WaitGroup
	copying.Go(func() {
		for wait := time.Minute; retry.Pause(ctx, wait); wait = fillEvery {
			h.Fill(ctx, time.Time{})
		}
	})
	for saved := time.Now(); retry.Pause(ctx, recordEvery); {
		h.catchUp()
		if time.Since(saved) >= saveEvery {
			h.save()
			saved = time.Now()
		}
	}
	copying.Wait()
	h.catchUp()
	h.save()
	return nil
}

func (h *History) catchUp() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.record(time.Now())
}

// save keeps in memory what cannot be written.
func (h *History) save() {
	h.files.Lock()
	defer h.files.Unlock()
	h.mu.Lock()
	days := h.unsaved
	h.unsaved = map[date]*Day{}
	h.mu.Unlock()
	var failure error
	maps.DeleteFunc(days, func(d date, day *Day) bool {
		err := h.store(d, day)
		failure = cmp.Or(failure, err)
		return err == nil
	})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.saveErr = failure
	for _, d := range slices.Sorted(maps.Keys(days))[max(0, len(days)-maxUnsaved):] {
		h.day(d).merge(days[d], nil)
	}
}

// day is where news of a day goes. The caller holds h.mu.
func (h *History) day(d date) *Day {
	if h.unsaved[d] == nil {
		h.unsaved[d] = &Day{}
	}
	return h.unsaved[d]
}

// Problems lists what is wrong, each a sentence for people.
func (h *History) Problems() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.saveErr == nil || disk.Unwritable(h.saveErr) { // which is a problem of its own
		return nil
	}
	return []string{fmt.Sprintf("the history for monthly reports cannot be saved: %v", h.saveErr)}
}

// Read gives each day that overlaps a period to take, the oldest first, with the rows that are
// wanted. take may keep and change it.
func (h *History) Read(ctx context.Context, from, to time.Time, wanted func(Key) bool, take func(*Day)) error {
	h.catchUp()
	for t := from.Unix() - from.Unix()%secondsInDay; t <= to.Unix(); t += secondsInDay {
		day, err := h.read(dateOf(t), wanted)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		take(day)
	}
	return nil
}

func (h *History) read(d date, wanted func(Key) bool) (*Day, error) {
	h.files.Lock()
	defer h.files.Unlock()
	day, err := h.load(d, wanted)
	if err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		day.merge(h.unsaved[d], wanted)
	}
	return day, err
}

// Register adds what the node and the other controllers call to mux.
func (h *History) Register(mux *http.ServeMux) {
	mux.HandleFunc(http.MethodPost+" "+indexPath, h.serveIndex)
	mux.HandleFunc(http.MethodPost+" "+dayPath+"{date}", h.serveDay)
	mux.HandleFunc(http.MethodPost+" "+report.NotesPath, func(w http.ResponseWriter, r *http.Request) {
		var notes report.Notes
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxNotes)).Decode(&notes); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err := h.Note(notes); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// Note adds what the node knows. Work goes to the customer that its machine had then, and is
// dropped on a day of which there is no record of the machine.
func (h *History) Note(notes report.Notes) error {
	const quarter = 15 * 60
	h.catchUp()
	days := map[date]map[string][]report.Work{}
	for node, all := range notes.Work {
		for _, w := range all {
			d := dateOf(w.Time)
			if days[d] == nil {
				days[d] = map[string][]report.Work{}
			}
			days[d][node] = append(days[d][node], w)
		}
	}
	for d, work := range days {
		held, err := h.read(d, func(k Key) bool { return work[k.Node] != nil })
		if err != nil {
			return err
		}
		keys := map[string][]Key{}
		news := &Day{}
		for k := range held.Rows {
			keys[k.Node] = append(keys[k.Node], k)
		}
		for node, candidates := range keys {
			for _, w := range work[node] {
				r := news.row(slices.MinFunc(candidates, func(a, b Key) int { return cmp.Compare(held.Rows[a].distance(w.Time), held.Rows[b].distance(w.Time)) }))
				if r.Work == nil {
					r.Work = map[string]map[int64]int{}
				}
				if r.Work[w.Kind] == nil {
					r.Work[w.Kind] = map[int64]int{}
				}
				r.Work[w.Kind][w.Time-w.Time%quarter] += max(w.Count, 1)
			}
		}
		h.mu.Lock()
		h.day(d).merge(news, nil)
		h.mu.Unlock()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for node, c := range notes.Conditions {
		if m := h.roster.Machine(node); m != nil && c != nil {
			h.day(dateOf(c.Time)).named(keyOf(m), m, c.Time).Condition = c
		}
	}
	return nil
}

// distance is how far a time is from the row's nearest span.
func (r *Row) distance(t int64) int64 {
	least := int64(secondsInDay)
	for _, s := range r.Spans {
		least = min(least, max(0, s.From-t, t+1-s.To))
	}
	return least
}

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
	recordInterval = 10 * time.Second
	saveInterval   = 5 * time.Minute
	// maxUnsavedDays is how many days are kept in memory while they cannot be written to disk.
	maxUnsavedDays = 10
	// maxNotesBytes bounds one request in which the node sends its notes.
	maxNotesBytes = 256 << 20
)

// Engine is the part of the alert engine that the history uses. Any goroutine may call it.
type Engine interface {
	// Alerts returns the current alerts. known is false until the rules have been evaluated.
	Alerts() (alerts []*fleetv1.Alert, known bool)
	// Maintenance returns a function that reports whether a machine is in a maintenance window at
	// now.
	Maintenance(now time.Time) func(*fleetv1.Machine) bool
	// CutOff reports whether this controller has lost contact with all other machines.
	CutOff() bool
}

// Config configures a History.
type Config struct {
	// Dir holds the files. It is created when there is something to save.
	Dir    string
	Engine Engine
	// Peers reaches another controller at http://NODEID. Peers and Log may be nil.
	Peers *http.Client
	Log   *slog.Logger
}

// History is one controller's history. It is safe for concurrent use.
type History struct {
	cfg Config
	log *slog.Logger

	// filesMu is held while a day is read or saved, and guards the two maps below. It is locked
	// before mu.
	filesMu sync.Mutex
	// digests is the cache of fileDigest.
	digests map[date]string
	// mergedDigests holds the digest of each file of another controller as it was when it was last
	// merged.
	mergedDigests map[peerDay]string

	// mu guards the following fields.
	mu     sync.Mutex
	roster *fleet.Roster
	// unsaved holds the data that is not in the files yet.
	unsaved map[date]*Day
	// recordedUntil is the time, in Unix seconds, up to which all machines are recorded.
	recordedUntil int64
	// recordedAhead maps the ID of a machine that is recorded beyond recordedUntil to the time up
	// to which it is recorded.
	recordedAhead map[string]int64
	openIncidents map[subject]openIncident
	// lastEnds holds the end times of the incidents of the last 24 hours, which a new incident must
	// not overlap.
	lastEnds map[subject]int64
	saveErr  error
}

// New returns a History that has loaded the incidents that were open when the program last ran.
func New(cfg Config) *History {
	h := &History{
		cfg: cfg, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "history"), roster: fleet.NewRoster(nil),
		digests: map[date]string{}, mergedDigests: map[peerDay]string{}, unsaved: map[date]*Day{},
		recordedAhead: map[string]int64{}, openIncidents: map[subject]openIncident{}, lastEnds: map[subject]int64{},
	}
	h.loadOpenIncidents()
	return h
}

// Apply replaces the roster. It first records the time until now according to the old roster.
func (h *History) Apply(roster *fleet.Roster) {
	h.mu.Lock()
	defer h.mu.Unlock()

	now := time.Now()
	if !h.recordChanges(roster, now.Unix()) {
		h.recordAll(now)
		h.recordedUntil = now.Unix()
	}
	h.roster = roster
}

// Roster returns the roster that was applied last.
func (h *History) Roster() *fleet.Roster {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.roster
}

// Run records the machines' states, saves them, and copies from the other controllers, until ctx
// ends.
func (h *History) Run(ctx context.Context) error {
	var copying sync.WaitGroup
	copying.Go(func() {
		for wait := time.Minute; retry.Pause(ctx, wait); wait = fillInterval {
			h.Fill(ctx, time.Time{})
		}
	})

	for lastSave := time.Now(); retry.Pause(ctx, recordInterval); {
		h.recordUntilNow()
		if time.Since(lastSave) >= saveInterval {
			h.saveDays()
			lastSave = time.Now()
		}
	}

	copying.Wait()
	h.recordUntilNow()
	h.saveDays()
	return nil
}

func (h *History) recordUntilNow() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recordAll(time.Now())
}

// saveDays writes the unsaved days to their files. Days that cannot be written stay in memory, up
// to maxUnsavedDays.
func (h *History) saveDays() {
	h.filesMu.Lock()
	defer h.filesMu.Unlock()

	h.mu.Lock()
	days := h.unsaved
	h.unsaved = map[date]*Day{}
	h.mu.Unlock()

	var firstErr error
	maps.DeleteFunc(days, func(d date, day *Day) bool {
		err := h.mergeIntoFile(d, day)
		firstErr = cmp.Or(firstErr, err)
		return err == nil
	})

	// Only the days that failed are left. Put the newest of them back.
	h.mu.Lock()
	defer h.mu.Unlock()
	h.saveErr = firstErr
	for _, d := range slices.Sorted(maps.Keys(days))[max(0, len(days)-maxUnsavedDays):] {
		h.unsavedDay(d).merge(days[d], nil)
	}
}

// unsavedDay returns the Day that collects new data for the date d. The caller holds h.mu.
func (h *History) unsavedDay(d date) *Day {
	if h.unsaved[d] == nil {
		h.unsaved[d] = &Day{}
	}
	return h.unsaved[d]
}

// Problems lists the history's current faults, each as a sentence for people.
func (h *History) Problems() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.saveErr == nil || disk.Unwritable(h.saveErr) { // the node reports a full or read-only disk itself
		return nil
	}
	return []string{fmt.Sprintf("the history for monthly reports cannot be saved: %v", h.saveErr)}
}

// Read calls visit for each day that overlaps the period, the oldest first. A day has only the rows
// for which wanted returns true. visit may keep and change the day.
func (h *History) Read(ctx context.Context, from, to time.Time, wanted func(Key) bool, visit func(*Day)) error {
	h.recordUntilNow()
	for t := from.Unix() - from.Unix()%secondsInDay; t <= to.Unix(); t += secondsInDay {
		day, err := h.readDay(dateOf(t), wanted)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		visit(day)
	}
	return nil
}

// readDay returns the wanted rows of a day, both saved and unsaved.
func (h *History) readDay(d date, wanted func(Key) bool) (*Day, error) {
	h.filesMu.Lock()
	defer h.filesMu.Unlock()

	day, err := h.loadDay(d, wanted)
	if err == nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		day.merge(h.unsaved[d], wanted)
	}
	return day, err
}

// Register adds to mux the endpoints that the node and the other controllers call.
func (h *History) Register(mux *http.ServeMux) {
	mux.HandleFunc(http.MethodPost+" "+indexPath, h.serveIndex)
	mux.HandleFunc(http.MethodPost+" "+dayPath+"{date}", h.serveDay)
	mux.HandleFunc(http.MethodPost+" "+report.NotesPath, func(w http.ResponseWriter, r *http.Request) {
		var notes report.Notes
		if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxNotesBytes)).Decode(&notes); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		} else if err := h.AddNotes(notes); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// AddNotes records the work and the machines' conditions that the node reports. Work is counted for
// the customer that its machine had at the time. Work is dropped if the machine has no row on that
// day.
func (h *History) AddNotes(notes report.Notes) error {
	const quarterHour = 15 * 60
	h.recordUntilNow()

	// Sort the work by date and then by machine.
	workByDate := map[date]map[string][]report.Work{}
	for node, items := range notes.Work {
		for _, w := range items {
			d := dateOf(w.Time)
			if workByDate[d] == nil {
				workByDate[d] = map[string][]report.Work{}
			}
			workByDate[d][node] = append(workByDate[d][node], w)
		}
	}

	for d, workByNode := range workByDate {
		recordedDay, err := h.readDay(d, func(k Key) bool { return workByNode[k.Node] != nil })
		if err != nil {
			return err
		}

		// A machine that changed its customer has several rows on one day. Each piece of work goes
		// to the row whose spans are nearest in time.
		keysByNode := map[string][]Key{}
		additions := &Day{}
		for k := range recordedDay.Rows {
			keysByNode[k.Node] = append(keysByNode[k.Node], k)
		}
		for node, candidates := range keysByNode {
			for _, w := range workByNode[node] {
				r := additions.ensureRow(slices.MinFunc(candidates, func(a, b Key) int {
					return cmp.Compare(recordedDay.Rows[a].secondsFromSpans(w.Time), recordedDay.Rows[b].secondsFromSpans(w.Time))
				}))
				if r.Work == nil {
					r.Work = map[string]map[int64]int{}
				}
				if r.Work[w.Kind] == nil {
					r.Work[w.Kind] = map[int64]int{}
				}
				r.Work[w.Kind][w.Time-w.Time%quarterHour] += max(w.Count, 1)
			}
		}

		h.mu.Lock()
		h.unsavedDay(d).merge(additions, nil)
		h.mu.Unlock()
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	for node, c := range notes.Conditions {
		if m := h.roster.Machine(node); m != nil && c != nil {
			h.unsavedDay(dateOf(c.Time)).updateRow(keyOf(m), m, c.Time).Condition = c
		}
	}
	return nil
}

// secondsFromSpans returns how many seconds lie between t and the row's nearest span, or one day at
// most.
func (r *Row) secondsFromSpans(t int64) int64 {
	nearest := int64(secondsInDay)
	for _, s := range r.Spans {
		nearest = min(nearest, max(0, s.From-t, t+1-s.To))
	}
	return nearest
}

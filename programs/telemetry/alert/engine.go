package alert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/promql"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/report"
	"warren/internal/disk"
	"warren/internal/retry"
	"warren/programs/telemetry/alert/rule"
)

const (
	// publishEvery is the longest time between two calls of Config.Notify.
	publishEvery = 15 * time.Second
	// publishDelay gathers the results of groups that were due together.
	publishDelay = 100 * time.Millisecond
	// saveEvery is how often values and texts are saved while no alert changes state.
	saveEvery = 10 * time.Minute
	// Thousands of alerts take long to publish and to save. Each then rests for restFactor
	// times as long, and publishing for maxRest at most.
	restFactor, maxRest = 30, 3 * time.Second
)

// Config is what an Engine works with.
type Config struct {
	// Dir holds the state of alerts. It is made when needed.
	Dir   string
	Query promql.QueryEngine
	// Storage has the series of all machines, and takes recorded ones.
	Storage rule.Storage
	// TakesSamples reports whether readings still reach Storage. Nil is always.
	TakesSamples func() bool
	// PrimaryFails reports whether a primary remote storage is at fault. Nil is never.
	PrimaryFails func() bool
	// Notify is given all alerts after each evaluation, from one goroutine. It
	// must neither block nor change them. It may be nil.
	Notify func([]*fleetv1.Alert)
	// Peers reaches another controller at http://NODEID. It may be nil.
	Peers *http.Client
	// Log may be nil.
	Log *slog.Logger
}

// Engine evaluates rules, and answers AlertService.
type Engine struct {
	cfg      Config
	log      *slog.Logger
	defaults *rule.File
	// defaultNames has those of the default rules.
	defaultNames map[string]bool
	started      time.Time
	wake         signal
	testing      chan struct{} // held while unit tests run

	published atomic.Pointer[snapshot]
	// complaints has a map[string]string for each NodeID: what its failing checks say.
	complaints sync.Map

	mu          sync.Mutex
	mesh        *mesh
	rules       *ruleSet // nil before the first roster
	state       state
	judged      map[string]map[string]fleet.JudgedAlert // by group and id; a group is missing until the node has sent it
	evaluatedAt time.Time
	lastBlind   time.Time // when it last stored nothing, or was cut off
	rulesErr    error     // why the applied file is not in force
	saveErr     error
	// silencesShown is closed once the last change of silences is published.
	silencesShown   chan struct{}
	silencesChanged bool // and no publication has begun since
}

// snapshot is all alerts at one time. It is immutable.
type snapshot struct {
	alerts      []*fleetv1.Alert
	unpolled    map[string][]string // the devices that an alert counts, by its id
	evaluatedAt time.Time
}

// ruleSet is a rule file in force. Engine.mu guards document, unevaluated, failures
// and timings.
type ruleSet struct {
	*rule.File
	written     *rule.File        // File without the limits on sensors' values
	document    *fleetv1.Document // nil for the default rules
	isDefault   map[string]bool   // by key, with an entry for each alerting rule
	presence    map[*rule.Group]signal
	unevaluated map[*rule.Group]bool
	failures    map[*rule.Rule]string
	timings     map[*rule.Rule]timing

	names       map[string]bool // of the alerting rules
	thresholds  map[*rule.Rule]*rule.Threshold
	adjusted    map[string]adjustments // by the rule's name
	adjustedBy  []*fleetv1.Document
	adjustedErr error
}

// signal wakes one goroutine, and never blocks the sender.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// New loads the state that cfg.Dir holds. If that is damaged it starts afresh.
func New(cfg Config) (*Engine, error) {
	if cfg.Dir == "" || cfg.Query == nil || cfg.Storage == nil {
		return nil, errors.New("alerts need a directory, a query engine and storage")
	}
	defaults, err := rule.Parse([]byte(rule.Defaults))
	if err != nil {
		return nil, fmt.Errorf("read the default rules: %w", err)
	}
	e := &Engine{
		cfg: cfg, log: cmp.Or(cfg.Log, slog.New(slog.DiscardHandler)).With("part", "alerts"),
		defaults: defaults, wake: make(signal, 1), testing: make(chan struct{}, 1),
		mesh: &mesh{Roster: fleet.NewRoster(nil), devices: &devices{}}, started: time.Now(), judged: map[string]map[string]fleet.JudgedAlert{},
	}
	e.defaultNames = namesOf(defaults)
	e.published.Store(&snapshot{})
	e.silencesShown = make(chan struct{})
	close(e.silencesShown)
	if e.state, err = loadState(e.statePath()); err != nil {
		e.log.Warn("saved alerts were unreadable and were discarded", "err", err)
	}
	return e, nil
}

func namesOf(file *rule.File) map[string]bool {
	names := map[string]bool{rule.Due: true, rule.DueUnknown: true}
	for _, name := range report.JudgedRules() {
		names[name] = true
	}
	for _, r := range file.Rules {
		names[r.Alert] = r.Alert != ""
	}
	return names
}

func (e *Engine) statePath() string { return filepath.Join(e.cfg.Dir, "state.json") }

// Apply takes a new roster, whose presence has to be in the series warren_up
// already. Calls must not overlap.
func (e *Engine) Apply(roster *fleet.Roster) {
	now := time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()
	before := e.mesh
	e.state.watchLoad(before, now) // an overload has lasted until now
	e.mesh = before.next(roster, now)
	var document *fleetv1.Document
	if all := roster.OfKind(fleet.RulesDocument); len(all) > 0 {
		document = all[0]
	}
	e.adopt(document, slices.Concat(roster.OfKind(fleet.ThresholdsDocument), roster.OfKind(fleet.CustomerThresholdsDocument)))
	if !e.silencesChanged && e.mesh.silencesDiffer(before) {
		e.silencesChanged = true
		e.silencesShown = make(chan struct{})
	}
	e.state.watchContact(e.mesh, now)
	e.state.watchLoad(e.mesh, now)
	if e.mesh.presenceDiffers(before) {
		e.rules.wakePresence()
	}
	e.wake.send()
}

func (set *ruleSet) wakePresence() {
	for _, s := range set.presence {
		s.send()
	}
}

// adopt puts a document's rules in force, or the default ones if it is nil, with the
// documents that hold thresholds.
func (e *Engine) adopt(document *fleetv1.Document, adjustments []*fleetv1.Document) {
	e.rulesErr = nil
	adjustedAlike := e.rules != nil && slices.EqualFunc(e.rules.adjustedBy, adjustments, func(a, b *fleetv1.Document) bool {
		return a.GetName() == b.GetName() && bytes.Equal(a.GetBody(), b.GetBody())
	})
	if adjustedAlike && bytes.Equal(e.rules.document.GetBody(), document.GetBody()) {
		e.rules.document = document
		return
	}
	file := e.defaults
	if document != nil {
		if file, e.rulesErr = rule.Parse(document.GetBody()); e.rulesErr != nil {
			if adjustedAlike {
				return
			}
			file = e.defaults
			document = nil
			if e.rules != nil {
				file = e.rules.written
				document = e.rules.document
			}
		}
	}
	adjusted, adjustedErr := readAdjustments(adjustments)
	written := file
	file = written.WithLimits(slices.Collect(maps.Keys(adjusted)))
	set := &ruleSet{
		File: file, written: written, adjusted: adjusted, adjustedErr: adjustedErr, document: document, isDefault: map[string]bool{}, presence: map[*rule.Group]signal{},
		unevaluated: map[*rule.Group]bool{}, failures: map[*rule.Rule]string{}, timings: map[*rule.Rule]timing{},
		names: namesOf(file), thresholds: map[*rule.Rule]*rule.Threshold{}, adjustedBy: adjustments,
	}
	for _, g := range file.Groups {
		set.unevaluated[g] = true
		if slices.ContainsFunc(g.Rules, (*rule.Rule).ReadsPresence) {
			set.presence[g] = make(signal, 1)
		}
	}
	for _, r := range file.Rules {
		if r.Alert != "" {
			set.thresholds[r] = rule.ThresholdOf(r, e.defaults)
			set.isDefault[r.Key] = r.IsSensorLimit() || slices.ContainsFunc(e.defaults.Rules, r.IsCopyOf)
		}
	}
	e.rules = set
	// A changed threshold is judged by the reading at hand.
	for in := range e.state.instances {
		in.reading = time.Time{}
	}
}

// Run evaluates rules from the first roster on, until ctx ends.
func (e *Engine) Run(ctx context.Context) error {
	var asking sync.WaitGroup
	if e.cfg.Peers != nil {
		asking.Go(func() { e.catchUp(ctx) })
	}
	for ctx.Err() == nil {
		e.runRules(ctx, e.inForce())
	}
	asking.Wait()
	e.save(time.Now(), 0)
	return nil
}

func (e *Engine) inForce() *ruleSet {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.rules
}

// runRules works until ctx ends or other rules come into force.
func (e *Engine) runRules(ctx context.Context, set *ruleSet) {
	if set == nil {
		retry.PauseOrWake(ctx, publishEvery, e.wake)
		return
	}
	var groups sync.WaitGroup
	defer groups.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, g := range set.Groups {
		groups.Go(func() { e.newRunner(set, g).run(ctx) })
	}
	for rest := publishDelay; retry.Pause(ctx, rest) && e.inForce() == set; {
		select {
		case <-e.wake:
		default:
		}
		began := time.Now()
		wait := e.publish(began)
		rest = max(publishDelay, min(restFactor*time.Since(began), maxRest))
		e.save(time.Now(), saveEvery)
		if e.inForce() == set {
			retry.PauseOrWake(ctx, wait-rest, e.wake)
		}
	}
}

// publish hands out all alerts, and tells when to do so again at the latest.
func (e *Engine) publish(now time.Time) time.Duration {
	storing := e.cfg.TakesSamples == nil || e.cfg.TakesSamples()
	primaryFails := e.cfg.PrimaryFails != nil && e.cfg.PrimaryFails()
	e.mu.Lock()
	if len(e.rules.Groups) == 0 {
		e.evaluatedAt = now
	}
	if due := e.mesh.windowsDue; !due.IsZero() && !now.Before(due) {
		e.mesh = e.mesh.next(e.mesh.Roster, now)
	}
	e.state.prune(e.mesh, e.rules, now)
	e.state.watchContact(e.mesh, now)
	e.state.watchLoad(e.mesh, now)
	e.state.watchStorage(e.mesh, storing, now)
	e.state.watchPrimary(e.mesh, primaryFails, now)
	e.state.watchRegister(e.mesh, e.rules, now)
	for group, listed := range e.judged {
		e.state.watchJudged(e.mesh, e.rules, group, listed, now)
	}
	if !storing || e.state.CutOff != nil || e.mesh.GetOverloaded() {
		e.lastBlind = now
	}
	e.state.groupOutages(e.mesh, now)
	byID := e.state.alerts(e.mesh, now)
	unpolled := e.state.noteUnpolled(e.mesh, byID)
	next := &snapshot{slices.Collect(maps.Values(byID)), unpolled, e.evaluatedAt}
	if e.silencesChanged {
		e.silencesChanged = false
		defer close(e.silencesShown)
	}
	wait := publishEvery
	if c := e.state.CutOff; c != nil && !c.firing() || e.mesh.GetOverloaded() && e.state.Overloaded != nil && !e.state.Overloaded.firing() {
		wait = time.Second
	}
	for _, o := range e.state.Outages {
		if o.Cause != "" && !o.Recovering.IsZero() {
			wait = min(wait, max(o.Recovering.Add(o.patience(e.mesh)).Sub(now), time.Second))
		}
	}
	e.mu.Unlock()
	slices.SortFunc(next.alerts, byUrgency)
	e.published.Store(next)
	if e.cfg.Notify != nil && !next.evaluatedAt.IsZero() {
		e.cfg.Notify(next.alerts)
	}
	return wait
}

// save writes the state if an alert has changed state, or if the file is older than age.
func (e *Engine) save(now time.Time, age time.Duration) {
	e.mu.Lock()
	if !e.state.changed && e.saveErr == nil && (len(e.state.Active) == 0 || now.Sub(e.state.saved) < age) ||
		now.Sub(e.state.saved) < min(age, restFactor*e.state.saving) {
		e.mu.Unlock()
		return
	}
	content, err := json.Marshal(&e.state)
	e.state.changed = false
	e.state.saved = now
	e.state.saving = time.Since(now)
	e.mu.Unlock()
	if err == nil {
		err = disk.Save(e.statePath(), content)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.saveErr = err
}

// Problems lists what keeps alerts from being right, each a sentence for people.
// It names no series, so that anybody may read it.
func (e *Engine) Problems() []string { return e.problems(false) }

func (e *Engine) problems(withCauses bool) []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	var out []string
	if e.rulesErr != nil {
		out = append(out, fmt.Sprintf("the alert rules that were applied last are not in force on this controller: %v", e.rulesErr))
	}
	if e.saveErr != nil && (withCauses || !disk.Unwritable(e.saveErr)) {
		out = append(out, fmt.Sprintf("the state of alerts cannot be saved, so a restart would lose it: %v", e.saveErr))
	}
	if e.rules == nil {
		return out
	}
	if e.rules.adjustedErr != nil {
		out = append(out, "this controller cannot read the thresholds that were set, so the rules' own hold; upgrade it")
	}
	for _, r := range slices.SortedFunc(maps.Keys(e.rules.failures), func(a, b *rule.Rule) int { return cmp.Compare(a.Key, b.Key) }) {
		cause := causeWithheld
		if withCauses {
			cause = e.rules.failures[r]
		}
		out = append(out, fmt.Sprintf("rule %q fails: %s", r.Name(), cause))
	}
	return out
}

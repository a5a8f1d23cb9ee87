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
	// maxPublishInterval is the longest time between two calls of Config.Notify.
	maxPublishInterval = 15 * time.Second
	// publishDelay is a short wait before publishing, so that groups that were due together are
	// published together.
	publishDelay = 100 * time.Millisecond
	// saveInterval is how often values and texts are saved while no alert changes state.
	saveInterval = 10 * time.Minute
	// Thousands of alerts take long to publish and to save. So each of these tasks is followed by a
	// pause of pauseFactor times its duration. The pause after publishing is at most
	// maxPublishPause.
	pauseFactor, maxPublishPause = 30, 3 * time.Second
)

// Config configures an Engine.
type Config struct {
	// Dir holds the state of the alerts. It is created when needed.
	Dir   string
	Query promql.QueryEngine
	// Storage has the series of all machines, and stores the series that rules record.
	Storage rule.Storage
	// TakesSamples reports whether Storage is still able to store readings. If it is nil, the
	// answer is always yes.
	TakesSamples func() bool
	// PrimaryFails reports whether the primary remote storage is failing. If it is nil, the answer
	// is always no.
	PrimaryFails func() bool
	// Notify is given all alerts after each evaluation, always from one goroutine. It must not
	// block, and must not change the alerts. It may be nil.
	Notify func([]*fleetv1.Alert)
	// Peers reaches another controller at http://NODEID. It may be nil.
	Peers *http.Client
	// Log may be nil.
	Log *slog.Logger
}

// Engine evaluates rules, keeps the state of their alerts, and implements AlertService.
//
// Apply gives it each new roster, which contains the rules and the silences. Run evaluates each
// group of rules in its own goroutine, and the groups update the shared state. Run then publishes
// that state as a snapshot of all alerts, and saves it.
type Engine struct {
	cfg      Config
	log      *slog.Logger
	defaults *rule.File
	// defaultNames is the set of the names of the default alerts.
	defaultNames map[string]bool
	started      time.Time
	// wake triggers a publication.
	wake     signal
	testSlot chan struct{} // held while unit tests run

	published atomic.Pointer[snapshot]
	// checkOutputs maps a NodeID to a map[string]string with the output of each failing check of
	// that machine.
	checkOutputs sync.Map

	// mu guards the following fields.
	mu    sync.Mutex
	mesh  *meshView
	rules *ruleSet // nil before the first roster
	state state
	// nodeAlerts holds the alerts that the node decides, by group and ID. A group is missing until
	// the node has sent it.
	nodeAlerts map[string]map[string]fleet.ComputedAlert
	// evaluatedAt is the time of the latest evaluation. It is zero until every group has been
	// evaluated once.
	evaluatedAt time.Time
	// lastImpaired is when this controller was last unable to store samples, cut off or overloaded.
	lastImpaired time.Time
	rulesErr     error // why the applied file is not in force
	saveErr      error
	// silencesPublished is closed once the last change of silences has been published.
	silencesPublished chan struct{}
	// silencesChanged is set from a change of silences until the next publication begins.
	silencesChanged bool
}

// snapshot holds all alerts as they were published at one time. It is immutable.
type snapshot struct {
	alerts []*fleetv1.Alert
	// unpolled maps the ID of an alert about a poller to the devices that are left without a
	// poller.
	unpolled    map[string][]string
	evaluatedAt time.Time
}

// ruleSet is the rule file in force, with people's adjustments and the outcome of the last
// evaluations. Engine.mu guards document, unevaluated, failures and timings.
type ruleSet struct {
	*rule.File
	asWritten *rule.File        // File without the limits on sensors' values
	document  *fleetv1.Document // nil for the default rules
	isDefault map[string]bool   // by rule key; has an entry for each alerting rule
	// presenceSignals has a signal for each group that has a rule about presence.
	presenceSignals map[*rule.Group]signal
	unevaluated     map[*rule.Group]bool
	failures        map[*rule.Rule]string
	timings         map[*rule.Rule]timing

	alertNames          map[string]bool
	thresholds          map[*rule.Rule]*rule.Threshold
	adjustmentsByRule   map[string]adjustments
	adjustmentDocuments []*fleetv1.Document
	adjustmentsErr      error
}

// signal wakes one goroutine, and never blocks the sender.
type signal chan struct{}

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// New returns an Engine with the state that is saved in cfg.Dir. If that state is damaged, the
// Engine starts without any alerts.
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
		defaults: defaults, wake: make(signal, 1), testSlot: make(chan struct{}, 1),
		mesh: &meshView{Roster: fleet.NewRoster(nil), devices: &deviceIndex{}}, started: time.Now(), nodeAlerts: map[string]map[string]fleet.ComputedAlert{},
	}
	e.defaultNames = alertNamesOf(defaults)
	e.published.Store(&snapshot{})
	e.silencesPublished = make(chan struct{})
	close(e.silencesPublished)

	if e.state, err = loadState(e.statePath()); err != nil {
		e.log.Warn("saved alerts were unreadable and were discarded", "err", err)
	}
	return e, nil
}

// alertNamesOf returns the set of alert names that can occur while file is in force. It includes
// the alerts of the register and those that the node decides.
func alertNamesOf(file *rule.File) map[string]bool {
	names := map[string]bool{rule.Due: true, rule.DueUnknown: true}
	for _, name := range report.ComputedRules() {
		names[name] = true
	}
	for _, r := range file.Rules {
		names[r.Alert] = r.Alert != ""
	}
	return names
}

func (e *Engine) statePath() string { return filepath.Join(e.cfg.Dir, "state.json") }

// Apply replaces the roster. The presence of its machines must already be stored in the series
// warren_up. Calls must not overlap.
func (e *Engine) Apply(roster *fleet.Roster) {
	now := time.Now()
	e.mu.Lock()
	defer e.mu.Unlock()

	previous := e.mesh
	e.state.updateOverloadAlert(previous, now) // an overload in the previous roster has lasted until now
	e.mesh = previous.updatedFor(roster, now)

	var document *fleetv1.Document
	if all := roster.DocumentsOfKind(fleet.RulesDocument); len(all) > 0 {
		document = all[0]
	}
	e.applyRules(document, slices.Concat(roster.DocumentsOfKind(fleet.ThresholdsDocument), roster.DocumentsOfKind(fleet.CustomerThresholdsDocument)))

	// List waits on silencesPublished, so that its answer reflects the changed silences.
	if !e.silencesChanged && e.mesh.silencesDiffer(previous) {
		e.silencesChanged = true
		e.silencesPublished = make(chan struct{})
	}

	e.state.updateCutOffAlert(e.mesh, now)
	e.state.updateOverloadAlert(e.mesh, now)
	if e.mesh.presenceDiffers(previous) {
		e.rules.wakePresenceGroups()
	}
	e.wake.send()
}

func (set *ruleSet) wakePresenceGroups() {
	for _, s := range set.presenceSignals {
		s.send()
	}
}

// applyRules puts the rules of document in force, or the default rules if document is nil, and
// applies the adjustments to them. If document cannot be parsed, the previous rules stay in force.
// The caller holds e.mu.
func (e *Engine) applyRules(document *fleetv1.Document, adjustmentDocuments []*fleetv1.Document) {
	e.rulesErr = nil
	sameAdjustments := e.rules != nil && slices.EqualFunc(e.rules.adjustmentDocuments, adjustmentDocuments, func(a, b *fleetv1.Document) bool {
		return a.GetName() == b.GetName() && bytes.Equal(a.GetBody(), b.GetBody())
	})
	// If neither the text of the rules nor the adjustments have changed, the running ruleSet stays.
	if sameAdjustments && bytes.Equal(e.rules.document.GetBody(), document.GetBody()) {
		e.rules.document = document
		return
	}

	file := e.defaults
	if document != nil {
		if file, e.rulesErr = rule.Parse(document.GetBody()); e.rulesErr != nil {
			if sameAdjustments {
				return
			}
			// The document is invalid, but the new adjustments must still apply. They go on top of
			// the previous rules, or of the default rules if there are none.
			file = e.defaults
			document = nil
			if e.rules != nil {
				file = e.rules.asWritten
				document = e.rules.document
			}
		}
	}

	adjustmentsByRule, adjustmentsErr := readAdjustments(adjustmentDocuments)
	asWritten := file
	file = asWritten.WithSensorLimits(slices.Collect(maps.Keys(adjustmentsByRule)))
	set := &ruleSet{
		File: file, asWritten: asWritten, adjustmentsByRule: adjustmentsByRule, adjustmentsErr: adjustmentsErr, document: document, isDefault: map[string]bool{}, presenceSignals: map[*rule.Group]signal{},
		unevaluated: map[*rule.Group]bool{}, failures: map[*rule.Rule]string{}, timings: map[*rule.Rule]timing{},
		alertNames: alertNamesOf(file), thresholds: map[*rule.Rule]*rule.Threshold{}, adjustmentDocuments: adjustmentDocuments,
	}

	for _, g := range file.Groups {
		set.unevaluated[g] = true
		if slices.ContainsFunc(g.Rules, (*rule.Rule).ReadsPresence) {
			set.presenceSignals[g] = make(signal, 1)
		}
	}
	for _, r := range file.Rules {
		if r.Alert != "" {
			set.thresholds[r] = rule.ThresholdOf(r, e.defaults)
			set.isDefault[r.Key] = r.IsSensorLimit() || slices.ContainsFunc(e.defaults.Rules, r.IsCopyOf)
		}
	}
	e.rules = set

	// Forget which readings matched, so that a changed threshold can end an alert without waiting
	// for a newer reading.
	for in := range e.state.allInstances {
		in.matchedReading = time.Time{}
	}
}

// Run evaluates the rules until ctx ends. It begins when the first roster has been applied.
func (e *Engine) Run(ctx context.Context) error {
	var peerQueries sync.WaitGroup
	if e.cfg.Peers != nil {
		peerQueries.Go(func() { e.catchUpWithPeers(ctx) })
	}

	for ctx.Err() == nil {
		e.runRules(ctx, e.currentRules())
	}

	peerQueries.Wait()
	e.saveState(time.Now(), 0)
	return nil
}

func (e *Engine) currentRules() *ruleSet {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.rules
}

// runRules evaluates the groups of set and publishes the alerts, until ctx ends or other rules come
// into force.
func (e *Engine) runRules(ctx context.Context, set *ruleSet) {
	if set == nil {
		retry.PauseOrWake(ctx, maxPublishInterval, e.wake)
		return
	}

	var groups sync.WaitGroup
	defer groups.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, g := range set.Groups {
		groups.Go(func() { e.newGroupRunner(set, g).run(ctx) })
	}

	for pause := publishDelay; retry.Pause(ctx, pause) && e.currentRules() == set; {
		// The publication below also serves a wake-up that is already waiting.
		select {
		case <-e.wake:
		default:
		}

		began := time.Now()
		wait := e.publish(began)
		pause = max(publishDelay, min(pauseFactor*time.Since(began), maxPublishPause))
		e.saveState(time.Now(), saveInterval)
		if e.currentRules() == set {
			retry.PauseOrWake(ctx, wait-pause, e.wake)
		}
	}
}

// publish updates the alerts that no rule evaluates, groups outages, and hands all alerts to the
// API and to Config.Notify. It returns the longest time that may pass until the next call.
func (e *Engine) publish(now time.Time) time.Duration {
	isStoring := e.cfg.TakesSamples == nil || e.cfg.TakesSamples()
	primaryFails := e.cfg.PrimaryFails != nil && e.cfg.PrimaryFails()

	e.mu.Lock()
	if len(e.rules.Groups) == 0 {
		e.evaluatedAt = now
	}
	// A recurring maintenance window has opened, so the view needs the following occurrence of that
	// window.
	if due := e.mesh.nextWindowStart; !due.IsZero() && !now.Before(due) {
		e.mesh = e.mesh.updatedFor(e.mesh.Roster, now)
	}

	e.state.pruneAlerts(e.mesh, e.rules, now)
	e.state.updateCutOffAlert(e.mesh, now)
	e.state.updateOverloadAlert(e.mesh, now)
	e.state.updateStorageAlert(e.mesh, isStoring, now)
	e.state.updatePrimaryAlert(e.mesh, primaryFails, now)
	e.state.updateRegisterAlerts(e.mesh, e.rules, now)
	for group, alerts := range e.nodeAlerts {
		e.state.updateNodeAlerts(e.mesh, e.rules, group, alerts, now)
	}
	if !isStoring || e.state.CutOff != nil || e.mesh.GetOverloaded() {
		e.lastImpaired = now
	}

	e.state.groupOutages(e.mesh, now)
	byID := e.state.alertsToPublish(e.mesh, now)
	unpolled := e.state.addUnpolledCounts(e.mesh, byID)
	next := &snapshot{slices.Collect(maps.Values(byID)), unpolled, e.evaluatedAt}
	if e.silencesChanged {
		e.silencesChanged = false
		defer close(e.silencesPublished)
	}

	// Publish again sooner if an alert about this controller is about to fire, or an outage to end.
	wait := maxPublishInterval
	if c := e.state.CutOff; c != nil && !c.isFiring() || e.mesh.GetOverloaded() && e.state.Overloaded != nil && !e.state.Overloaded.isFiring() {
		wait = time.Second
	}
	for _, o := range e.state.Outages {
		if o.Cause != "" && !o.Recovering.IsZero() {
			wait = min(wait, max(o.Recovering.Add(o.gracePeriod(e.mesh)).Sub(now), time.Second))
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

// saveState writes the state file if an alert has changed state, if the last write failed, or if
// there are active alerts and the file is older than maxAge. It does nothing during the pause that
// follows a save, which lasts maxAge at most.
func (e *Engine) saveState(now time.Time, maxAge time.Duration) {
	e.mu.Lock()
	if !e.state.changed && e.saveErr == nil && (len(e.state.Active) == 0 || now.Sub(e.state.savedAt) < maxAge) ||
		now.Sub(e.state.savedAt) < min(maxAge, pauseFactor*e.state.encodeTime) {
		e.mu.Unlock()
		return
	}

	content, err := json.Marshal(&e.state)
	e.state.changed = false
	e.state.savedAt = now
	e.state.encodeTime = time.Since(now)
	e.mu.Unlock()

	if err == nil {
		err = disk.Save(e.statePath(), content)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.saveErr = err
}

// Problems lists the faults that may make the alerts wrong, each as a sentence for people. The
// sentences name no series, so that anybody may read them.
func (e *Engine) Problems() []string { return e.listProblems(false) }

// listProblems is like Problems. With withCauses, it includes the errors of failing rules, which
// may name any series.
func (e *Engine) listProblems(withCauses bool) []string {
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

	if e.rules.adjustmentsErr != nil {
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

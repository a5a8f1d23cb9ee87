package redfish

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/gjson"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/internal/server"
	"warren/programs/poller/kind"
)

// maxMembers bounds what is read of one collection.
const maxMembers = 400

// Kind describes the kind "redfish".
func Kind() kind.Kind {
	user := kind.Username()
	user.Required = true
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "redfish", Help: "Reads a server's health from its management controller by Redfish, and switches its power.",
			Target: agentlessv1.TargetForm_TARGET_FORM_URL, Example: "https://10.1.0.20", Secret: "the password", NeedsSecret: true,
			Options: slices.Concat([]*agentlessv1.Option{user}, kind.TLSOptions(), []*agentlessv1.Option{kind.Timeout()}), Actions: server.Actions(),
		},
		Class: "server", Timeout: 55 * time.Second, Overruns: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			config, err := s.TLS(nil)
			return &prober{Source: s, tls: config}, err
		},
	}
}

// authMethod is how a controller takes the password.
type authMethod int

const (
	authUnknown authMethod = iota
	authBasic
	authSession
)

type prober struct {
	kind.Source
	tls      *tls.Config
	reporter server.Reporter
	logins   server.Logins
	auth     authMethod
	// sessionsPath is where a session is opened. token and sessionPath belong to the open session,
	// if there is one.
	sessionsPath, token, sessionPath string
	log                              eventLog
}

// section is what one goroutine of a poll has read.
type section struct {
	name string
	// off says that the server is switched off.
	off   bool
	parts []server.Part
	// rollups sum up the health of other parts. A rollup is reported only if no other part explains
	// its fault.
	rollups []server.Part
	watts   *float64
	// err is the first error in reading the section.
	err error
}

func (s *section) recordErr(err error) { s.err = cmp.Or(s.err, err) }

// Poll implements kind.Prober.
func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	v := p.newVisit()
	defer v.end(ctx)
	systems, err := v.systems(ctx)
	if err != nil {
		return err
	}
	system := systems[0]
	if len(systems) > 1 {
		r.Found("The controller has %d systems. This is the first; for another, end the target with its path, as in %s.", len(systems), linkOf(systems[1]))
	}
	off := powerOf(system) == "off"
	thermal := &section{name: "sensors", off: off}
	power := &section{name: "power", off: off}
	storage := &section{name: "disks", off: off}
	memory := &section{name: "memory", off: off}
	processors := &section{name: "processors", off: off}
	var entries []server.Entry
	var logErr error
	var reading sync.WaitGroup
	reading.Go(func() { v.readStorage(ctx, system, storage) })
	reading.Go(func() { entries, logErr = v.readLog(ctx, system) })
	v.readChassis(ctx, system, thermal, power)
	v.readMemoryAndProcessors(ctx, system, memory, processors)
	reading.Wait()

	state := server.State{Power: powerOf(system), Watts: power.watts, Parts: power.summaries(system), Hardware: &fleetv1.Hardware{
		Vendor: cmp.Or(text(system, "Manufacturer"), text(v.root, "Vendor")), Model: text(system, "Model"), Serial: text(system, "SerialNumber", "SKU"),
		Firmware: text(system, "BiosVersion"), Cpu: text(system, "ProcessorSummary.Model"),
		Cores: uint32(amount(system, "ProcessorSummary.LogicalProcessorCount", 1)), MemoryBytes: amount(system, "MemorySummary.TotalSystemMemoryGiB", 1<<30),
	}}
	storage.parts = append(storage.parts, unexplainedRollups(storage.rollups, storage.parts)...)
	for _, s := range []*section{power, thermal, storage, memory, processors} {
		state.Parts = append(state.Parts, s.parts...)
		if s.err != nil {
			state.Partial = true
			r.Unread(s.name, s.err)
			r.Found("Not all of its %s could be read: %v.", s.name, s.err)
		}
	}
	state.Parts = append(state.Parts, unexplainedRollups(power.rollups, state.Parts)...)
	p.reporter.Report(r, state)
	if word := text(system, "PowerState"); word != "" && state.Power == "" {
		server.Problem(r, kind.Unlisted("power state", word))
	}
	r.Inventory.Hostname = kind.Text(text(system, "HostName"))
	if tag := text(system, "SKU"); tag != "" && strings.HasPrefix(text(system, "Manufacturer"), "Dell") {
		r.Inventory.Equipment.Description = kind.Text("Service tag " + tag)
	}
	p.log.report(r, entries, logErr)
	return nil
}

// systems logs in, and returns the system that the target names, or else the controller's systems.
// If some of these can be switched, it leaves out the others.
func (v *visit) systems(ctx context.Context) ([]gjson.Result, error) {
	if path := strings.TrimSuffix(v.Target.URL.EscapedPath(), "/"); strings.Contains(path, "/Systems/") {
		system, err := v.begin(ctx, path)
		return []gjson.Result{system}, err
	}
	collection, err := v.begin(ctx, "")
	if err != nil {
		return nil, err
	}
	all, err := v.members(ctx, collection)
	// If a system could not be read, another one might be mistaken for it.
	if len(all) == 0 || (err != nil && statusOf(err) != http.StatusNotFound) {
		return nil, cmp.Or(err, errors.New("the controller lists no system"))
	}
	if switchable := slices.DeleteFunc(slices.Clone(all), func(s gjson.Result) bool { return !s.Get(resetAction).Exists() }); len(switchable) > 0 {
		return switchable, nil
	}
	return all, nil
}

// powerOf returns "on", "off", or "" if a system's power state is not known.
func powerOf(system gjson.Result) string {
	return map[string]string{"on": "on", "poweringon": "on", "poweringoff": "on", "paused": "on", "off": "off"}[strings.ToLower(text(system, "PowerState"))]
}

// summaries returns parts for the health of a system as a whole, of its processors and of its
// memory.
func (s *section) summaries(system gjson.Result) []server.Part {
	parts := []server.Part{s.part(server.System, "System", system)}
	if v := system.Get("ProcessorSummary"); v.Get("Status").IsObject() && isPresent(v) {
		parts = append(parts, s.part(server.Processor, "Processors", v))
	}
	if v := system.Get("MemorySummary"); v.Get("Status").IsObject() && isPresent(v) {
		parts = append(parts, s.part(server.Memory, "Memory", v))
	}
	return parts
}

// follow reads the resource to which a reference leads. If there is no reference, the result does
// not exist.
func (v *visit) follow(ctx context.Context, reference gjson.Result) (gjson.Result, error) {
	if linkOf(reference) == "" {
		return gjson.Result{}, nil
	}
	return v.get(ctx, linkOf(reference))
}

// followAll reads a list of resources, some of which may be given in full already. It returns those
// that it could read, in their order, and the first error.
func (v *visit) followAll(ctx context.Context, references []gjson.Result) (resources []gjson.Result, err error) {
	if len(references) > maxMembers {
		references = references[:maxMembers]
		err = fmt.Errorf("only %d members of a collection are read", maxMembers)
	}
	resources = slices.Clone(references)
	errs := make([]error, len(references))
	var reading sync.WaitGroup
	slots := make(chan struct{}, maxConnections/2) // this leaves connections to the other sections
	for i, reference := range references {
		if !reference.Get("Id").Exists() {
			slots <- struct{}{}
			reading.Go(func() {
				resources[i], errs[i] = v.follow(ctx, reference)
				<-slots
			})
		}
	}
	reading.Wait()
	return slices.DeleteFunc(resources, func(r gjson.Result) bool { return !r.IsObject() }), cmp.Or(cmp.Or(errs...), err)
}

const nextPage = `Members\@odata\.nextLink`

// members reads the members of a collection, from its first page through all others.
func (v *visit) members(ctx context.Context, page gjson.Result) (_ []gjson.Result, err error) {
	references := page.Get("Members").Array()
	for text(page, nextPage) != "" && len(references) <= maxMembers {
		page, err = v.get(ctx, text(page, nextPage))
		references = append(references, page.Get("Members").Array()...)
	}
	all, membersErr := v.followAll(ctx, references)
	return all, cmp.Or(err, membersErr)
}

// collection reads the members of the collection that a reference leads to.
func (v *visit) collection(ctx context.Context, reference gjson.Result) ([]gjson.Result, error) {
	page, err := v.follow(ctx, reference)
	if err != nil {
		return nil, err
	}
	return v.members(ctx, page)
}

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

// maxMembers bounds the members that are read of one collection.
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
		Class: "server", Timeout: 55 * time.Second, MayOverrun: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			config, err := s.TLS(nil)
			return &prober{Source: s, tls: config}, err
		},
	}
}

// authMethod is the way in which a controller accepts the password.
type authMethod int

const (
	authUnknown authMethod = iota
	authBasic
	authSession
)

// prober polls one management controller. It holds the state that is kept between polls.
type prober struct {
	kind.Source
	tls      *tls.Config
	reporter server.Reporter
	logins   server.LoginBackoff
	auth     authMethod
	// sessionsPath is the collection in which sessions are opened. token and sessionPath belong to
	// the open session, and are empty if there is none.
	sessionsPath, token, sessionPath string
	log                              eventLog
}

// section collects the results for one area of the server, such as its disks. A section can fail to
// be read without affecting the others. Only one goroutine uses it at a time.
type section struct {
	name      string
	serverOff bool
	parts     []server.Part
	// rollups are parts that sum up the health of other parts. A rollup is reported only if no
	// other part explains its fault.
	rollups []server.Part
	// watts is the server's power consumption, or nil if it is not known.
	watts *float64
	// err is the first error in reading the section.
	err error
}

func (s *section) recordErr(err error) { s.err = cmp.Or(s.err, err) }

// Poll implements kind.Prober.
func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	c := p.newConnection()
	defer c.close(ctx)

	systems, err := c.readSystems(ctx)
	if err != nil {
		return err
	}
	system := systems[0]
	if len(systems) > 1 {
		r.AddFinding("The controller has %d systems. This is the first; for another, end the target with its path, as in %s.", len(systems), linkOf(systems[1]))
	}

	// Read the sections and the event log concurrently.
	serverOff := powerStateOf(system) == "off"
	thermal := &section{name: "sensors", serverOff: serverOff}
	power := &section{name: "power", serverOff: serverOff}
	storage := &section{name: "disks", serverOff: serverOff}
	memory := &section{name: "memory", serverOff: serverOff}
	processors := &section{name: "processors", serverOff: serverOff}
	var entries []server.Entry
	var logErr error

	var readers sync.WaitGroup
	readers.Go(func() { c.readStorage(ctx, system, storage) })
	readers.Go(func() { entries, logErr = c.readLog(ctx, system) })
	c.readChassis(ctx, system, thermal, power)
	c.readMemoryAndProcessors(ctx, system, memory, processors)
	readers.Wait()

	// Combine the sections into the server's state.
	state := server.State{Power: powerStateOf(system), Watts: power.watts, Parts: power.summaryParts(system), Hardware: &fleetv1.Hardware{
		Vendor: cmp.Or(textAt(system, "Manufacturer"), textAt(c.root, "Vendor")), Model: textAt(system, "Model"), Serial: textAt(system, "SerialNumber", "SKU"),
		Firmware: textAt(system, "BiosVersion"), Cpu: textAt(system, "ProcessorSummary.Model"),
		Cores: uint32(amountAt(system, "ProcessorSummary.LogicalProcessorCount", 1)), MemoryBytes: amountAt(system, "MemorySummary.TotalSystemMemoryGiB", 1<<30),
	}}

	storage.parts = append(storage.parts, unexplainedRollups(storage.rollups, storage.parts)...)
	for _, s := range []*section{power, thermal, storage, memory, processors} {
		state.Parts = append(state.Parts, s.parts...)
		if s.err != nil {
			state.Partial = true
			r.MarkUnread(s.name, s.err)
			r.AddFinding("Not all of its %s could be read: %v.", s.name, s.err)
		}
	}
	state.Parts = append(state.Parts, unexplainedRollups(power.rollups, state.Parts)...)

	p.reporter.Report(r, state)
	if powerState := textAt(system, "PowerState"); powerState != "" && state.Power == "" {
		server.AddProblem(r, kind.UnknownValueText("power state", powerState))
	}
	r.Inventory.Hostname = kind.Text(textAt(system, "HostName"))
	if tag := textAt(system, "SKU"); tag != "" && strings.HasPrefix(textAt(system, "Manufacturer"), "Dell") {
		r.Inventory.Equipment.Description = kind.Text("Service tag " + tag)
	}
	p.log.addToReading(r, entries, logErr)
	return nil
}

// readSystems logs in, and returns the system that the source's target names, or else all of the
// controller's systems. If some of those systems have a reset action, it leaves out the others.
// Without an error, it returns at least one system.
func (c *connection) readSystems(ctx context.Context) ([]gjson.Result, error) {
	if path := strings.TrimSuffix(c.Target.URL.EscapedPath(), "/"); strings.Contains(path, "/Systems/") {
		system, err := c.authenticateAndGet(ctx, path)
		return []gjson.Result{system}, err
	}

	collection, err := c.authenticateAndGet(ctx, "")
	if err != nil {
		return nil, err
	}
	all, err := c.readMembers(ctx, collection)
	// Fail if any system could not be read, since the caller might mistake another system for that
	// one.
	if len(all) == 0 || (err != nil && statusOf(err) != http.StatusNotFound) {
		return nil, cmp.Or(err, errors.New("the controller lists no system"))
	}

	if switchable := slices.DeleteFunc(slices.Clone(all), func(s gjson.Result) bool { return !s.Get(resetAction).Exists() }); len(switchable) > 0 {
		return switchable, nil
	}
	return all, nil
}

// powerStateOf returns "on", "off", or "" if a system's power state is not known.
func powerStateOf(system gjson.Result) string {
	return map[string]string{"on": "on", "poweringon": "on", "poweringoff": "on", "paused": "on", "off": "off"}[strings.ToLower(textAt(system, "PowerState"))]
}

// summaryParts returns the parts that stand for the health of the system as a whole, of its
// processors and of its memory.
func (s *section) summaryParts(system gjson.Result) []server.Part {
	parts := []server.Part{s.newPart(server.System, "System", system)}
	if v := system.Get("ProcessorSummary"); v.Get("Status").IsObject() && isPresent(v) {
		parts = append(parts, s.newPart(server.Processor, "Processors", v))
	}
	if v := system.Get("MemorySummary"); v.Get("Status").IsObject() && isPresent(v) {
		parts = append(parts, s.newPart(server.Memory, "Memory", v))
	}
	return parts
}

// followLink reads the resource that a reference points to. If there is no reference, it returns an
// empty result and no error.
func (c *connection) followLink(ctx context.Context, reference gjson.Result) (gjson.Result, error) {
	if linkOf(reference) == "" {
		return gjson.Result{}, nil
	}
	return c.getResource(ctx, linkOf(reference))
}

// followLinks reads the resources that the references point to. A reference that has an Id is
// already the full resource, and needs no request. It returns the resources that could be read, in
// order, and the first error.
func (c *connection) followLinks(ctx context.Context, references []gjson.Result) (resources []gjson.Result, err error) {
	if len(references) > maxMembers {
		references = references[:maxMembers]
		err = fmt.Errorf("only %d members of a collection are read", maxMembers)
	}

	resources = slices.Clone(references)
	errs := make([]error, len(references))
	var readers sync.WaitGroup
	slots := make(chan struct{}, maxConnections/2) // leave some connections for the other sections
	for i, reference := range references {
		if !reference.Get("Id").Exists() {
			slots <- struct{}{}
			readers.Go(func() {
				resources[i], errs[i] = c.followLink(ctx, reference)
				<-slots
			})
		}
	}
	readers.Wait()

	return slices.DeleteFunc(resources, func(r gjson.Result) bool { return !r.IsObject() }), cmp.Or(cmp.Or(errs...), err)
}

// nextPageLink is the gjson path of the link to a collection's next page.
const nextPageLink = `Members\@odata\.nextLink`

// readMembers reads the members of a collection, given the collection's first page.
func (c *connection) readMembers(ctx context.Context, page gjson.Result) (_ []gjson.Result, err error) {
	references := page.Get("Members").Array()
	for textAt(page, nextPageLink) != "" && len(references) <= maxMembers {
		page, err = c.getResource(ctx, textAt(page, nextPageLink))
		references = append(references, page.Get("Members").Array()...)
	}
	all, membersErr := c.followLinks(ctx, references)
	return all, cmp.Or(err, membersErr)
}

// readCollection reads the members of the collection that a reference points to.
func (c *connection) readCollection(ctx context.Context, reference gjson.Result) ([]gjson.Result, error) {
	page, err := c.followLink(ctx, reference)
	if err != nil {
		return nil, err
	}
	return c.readMembers(ctx, page)
}

package demo

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	warrenv1 "warren/api/warren/v1"
	"warren/fleet"
	"warren/fleet/series"
	"warren/node/client"
	"warren/node/platform"
)

// Tour is what a person needs to know of a tour that is ready.
type Tour struct {
	// Console is an address that lets one browser in, within five minutes.
	Console string `json:"console"`
	// NoBackup says why the tour has no backup, and what to do. It is empty where there is one.
	NoBackup string `json:"no_backup"`
}

// The provider, and the codes of its customers.
const (
	tourMesh       = "northlight-demo"
	tourProvider   = "Northlight IT (generated demo)"
	tourTechnician = "anna"
	tourManager    = "ben"

	dental = "harbour"
	bakery = "lindner"
)

// The tags by which the console shows what is not real.
const simulatedTag, generatedTag = "simulated", "generated-history"

// tourMachine is a member of the tour's mesh. The provider's own have no customer.
type tourMachine struct {
	name, role, customer, site, tag string
}

// tourMachines lists the founder first. Each customer's server is also the gateway of its site.
func tourMachines() []tourMachine {
	return []tourMachine{
		{"hq-1", "controller", "", "Data Centre", "server"},
		{"hq-2", "controller", "", "Data Centre", "server"},
		{"hq-3", "controller", "", "Data Centre", "server"},
		{"anna-laptop", "technician", "", "Data Centre", "laptop"},
		{"ben-laptop", "technician", "", "Data Centre", "laptop"},
		{"dental-server", "gateway", dental, "Quay Street", "server"},
		{"reception-pc", "device", dental, "Quay Street", "desk"},
		{"xray-pc", "device", dental, "Quay Street", "desk"},
		{"bakery-server", "gateway", bakery, "Market Square", "server"},
		{"office-pc", "device", bakery, "Market Square", "desk"},
	}
}

// tour builds the mesh of warren demo --tour.
type tour struct {
	*Demo
	// members has a process for each of tourMachines, by name.
	members map[string]*process
	// The founder's admin sets the mesh up. The technician does the morning's work.
	founder, technician *process
	// host is a real reading of this computer.
	host []fleet.Sample
	// noBackup is Tour.NoBackup. planBackup sets it.
	noBackup string
}

// step is a part of the tour's construction.
type step func(context.Context) error

// inOrder makes one step of steps that run one after the other.
func inOrder(steps ...step) step {
	return func(ctx context.Context) error {
		for _, do := range steps {
			if err := do(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// together makes one step of steps that run at the same time.
func together(steps ...step) step {
	return func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		for _, do := range steps {
			group.Go(func() error { return do(ctx) })
		}
		return group.Wait()
	}
}

// command makes a step of a command that p runs, and that asks nothing.
func (p *process) command(args ...string) step {
	return func(ctx context.Context) error { return p.verb(ctx, nil, append(slices.Clip(args), "--yes")...) }
}

// announce makes a step that shows progress.
func (t *tour) announce(text string) step {
	return func(context.Context) error {
		t.cfg.Say("%s ...", text)
		return nil
	}
}

// buildTour returns when the console's first page has all that the tour promises.
func (d *Demo) buildTour(ctx context.Context) (*Tour, error) {
	t := &tour{Demo: d, members: map[string]*process{}}
	if err := t.addProcesses(); err != nil {
		return nil, err
	}
	var enrolments []step
	for _, m := range tourMachines()[1:] {
		enrolments = append(enrolments, t.enrol(m))
	}
	build := inOrder(
		t.announce("Creating the provider's mesh and two customers"),
		t.found,
		together(inOrder(t.addCustomers(), together(t.addContracts(), t.addPeople())), t.planBackup, t.setUpAlerts),
		t.announce("Starting the machines, each with a week of generated readings"),
		together(enrolments...),
		t.startGateways,
		t.announce("Polling the simulated switch, printer and sensors"),
		together(
			t.backUp,
			inOrder(
				t.awaitDevices,
				t.announce("Doing the morning's work"),
				together(
					inOrder(t.addWarranties(), t.addOperations()), t.addSecrets, t.addScripts, t.importAdvisories, t.askForHelp(),
					t.runJobs, inOrder(t.recordTerminal, t.leaveTerminalOpen), t.publishName, t.awaitFirstAlert,
				),
				t.founder.command("technicians", "grant", tourManager, "--on", "customer:"+dental, "--manage", "--tag", "desk", "--site", "Quay Street"),
				t.proposeJob,
				t.addVoters(), // last, since every change is slower with three voters
			),
		),
		t.announce("Generating the history for monthly reports"),
		t.generateMonths,
	)
	if err := build(ctx); err != nil {
		return nil, err
	}
	local := t.technician.client()
	defer local.Close()
	entry, err := local.Console.Enter(ctx, &warrenv1.EnterRequest{})
	return &Tour{Console: entry.GetUrl(), NoBackup: t.noBackup}, err
}

func (p *process) client() *client.Local { return client.NewLocal(platform.Dir(p.dir)) }

// addProcesses gives each machine its ports and its folder, and starts nothing.
func (t *tour) addProcesses() error {
	machines := tourMachines()
	ports, err := FreePorts(len(machines) + 4)
	if err != nil {
		return err
	}
	apt, err := simulateApt(filepath.Join(t.cfg.Dir, "apt"), mainSuite)
	if err != nil {
		return err
	}
	behindApt, err := simulateApt(filepath.Join(t.cfg.Dir, "apt-behind"), securitySuite)
	if err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for i, m := range machines {
		p := &process{demo: t.Demo, name: m.name, role: m.role, dir: filepath.Join(t.cfg.Dir, m.name), port: ports[i], env: []string{apt}}
		if m.tag == "desk" {
			p.env = []string{behindApt}
		}
		t.members[m.name] = p
		t.nodes = append(t.nodes, p)
	}
	t.technician = t.members["anna-laptop"]
	t.members["ben-laptop"].person = tourManager
	t.founder = t.nodes[0]
	t.founder.console = ports[len(machines)]
	t.technician.console = ports[len(machines)+1]
	t.members["ben-laptop"].console = ports[len(machines)+3]
	t.founder.flags = []string{"--listen-tls", strconv.Itoa(ports[len(machines)+2]), "--ingress", tourDomain}
	t.technician.person = tourTechnician
	return nil
}

// found creates the mesh, and starts its first controller.
func (t *tour) found(ctx context.Context) (err error) {
	t.host, err = readHost(ctx)
	if err != nil {
		return err
	}
	m := tourMachines()[0]
	return inOrder(
		t.founder.command("init", "--name", tourMesh, "--node", m.name),
		t.moveRecoveryKey,
		t.startWithBacklog(t.founder),
		t.founder.command("device", "set", m.name, "--site", m.site, "--tag", "+"+m.tag+",+"+generatedTag),
	)(ctx)
}

// moveRecoveryKey takes the key off the controller, so that secrets are sealed to it.
func (t *tour) moveRecoveryKey(context.Context) error {
	return os.Rename(platform.Dir(t.founder.dir).Recovery(), filepath.Join(t.cfg.Dir, "recovery.txt"))
}

// addCustomers comes before any machine joins, since every member has to be running for it.
func (t *tour) addCustomers() step {
	return inOrder(
		t.founder.command("customers", "add", dental, "--name", "Harbour Dental Practice", "--contact", "Dr Maya Okafor, 020 7946 0142 (an invented customer)"),
		t.founder.command("customers", "add", bakery, "--name", "Lindner Bakery & Café", "--contact", "Jonas Lindner, 020 7946 0377 (an invented customer)"),
	)
}

// enrol lets a machine join, and starts it. A gateway gets the devices of its site, and starts later.
func (t *tour) enrol(m tourMachine) step {
	return func(ctx context.Context) error {
		p := t.members[m.name]
		terms := []string{"--role", m.role, "--site", m.site, "--tag", m.tag, "--tag", generatedTag}
		if m.customer != "" {
			terms = append(terms, "--customer", m.customer)
		}
		if m.name == backedUpMachine {
			terms = append(terms, "--tag", backedUpTag)
		}
		if p == t.technician {
			terms = append(terms, "--admin")
		}
		link, err := invite(ctx, t.founder, terms...)
		if err != nil {
			return err
		}
		if err := join(ctx, t.founder, p, link); err != nil {
			return err
		}
		if m.role == "gateway" {
			return t.equipSite(ctx, m)
		}
		return t.startWithBacklog(p)(ctx)
	}
}

// startGateways waits until every controller knows who polls each source. Before that, a
// controller would drop the gateways' backlog of polls.
func (t *tour) startGateways(ctx context.Context) error {
	const sourceCount = 3 // the switch, the printer and the broker
	var waits, starts []step
	for _, controller := range t.named("controllers") {
		knowsPollers := func(ctx context.Context) error {
			var sources []struct {
				Pollers []string `json:"pollers"`
			}
			if err := controller.verb(ctx, &sources, "sources"); err != nil {
				return err
			}
			known := 0
			for _, s := range sources {
				known += len(s.Pollers)
			}
			if known < sourceCount {
				return fmt.Errorf("it knows %d of %d", known, sourceCount)
			}
			return nil
		}
		waits = append(waits, func(ctx context.Context) error { return await(ctx, controller.name+" knows the pollers", knowsPollers) })
	}
	for _, m := range tourMachines() {
		if m.role == "gateway" {
			starts = append(starts, t.startWithBacklog(t.members[m.name]))
		}
	}
	return inOrder(together(waits...), together(starts...))(ctx)
}

// startWithBacklog starts a node with generated readings in its outbox.
func (t *tour) startWithBacklog(p *process) step {
	return func(ctx context.Context) error {
		err := writeBacklog(platform.Dir(p.dir), fleet.Samples, func(at time.Time) ([]byte, error) {
			return series.Encode(generatedReading(p.name, t.host, at)), nil
		})
		if err != nil {
			return err
		}
		return p.start(ctx)
	}
}

func (t *tour) addVoters() step {
	var steps []step
	for _, p := range t.named("controllers")[1:] {
		steps = append(steps, t.founder.command("controllers", "add", p.name))
	}
	return inOrder(steps...)
}

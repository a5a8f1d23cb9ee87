//go:build linux

package system

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	deskv1 "warren/api/warren/desk/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/internal/fakefeed"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
	"warren/node"
	"warren/node/client"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/platform"
)

// marker is in the name of everything that the customer zebra has. Its LAN is markedLAN.0/30.
const marker, markedLAN = "zebra", "127.91.92"

// provider is a mesh with the customers acme and zebra.
type provider struct {
	*mesh
	hq *daemon
	// callers are those of acme: a technician of the provider, one who works from a machine of
	// acme, a server, a gateway, a private machine, and acme's manager, who has no grant.
	callers []*daemon
	words   words
	needles *regexp.Regexp
}

const markedPolicy = `{
	"customers": {"acme": {}, "zebra": {}},
	"groups": {"group:zebra-team": ["zebra-it"]},
	"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["anna", "acme-it"], "dst": ["customer:acme"], "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["anna"], "dst": ["customer:acme"], "register": "write"},
		{"src": ["group:zebra-team"], "dst": ["customer:zebra"], "register": "write"},
		// Only the zebra team works on zebra's machines.
		{"src": ["group:zebra-team"], "dst": ["customer:zebra"], "verbs": ["*"], "users": ["*", "root"], "record": true},
		{"src": ["acme-srv"], "dst": ["hq"], "ip": ["tcp:420"], "across": true},
	],
}`

const markedRules = `groups:
- name: zebra-rules
  rules:
  - {alert: ZebraIsUp, expr: 'warren_up{customer="zebra"} == 1', annotations: {summary: zebra is up}}
  - {record: zebra_machines, expr: 'count(warren_up{customer="zebra"})'}
- name: all
  rules:
  - {alert: IsUp, expr: 'warren_up == 1'}
`

// file writes a text for a command to read.
func (m *mesh) file(name, text string) string {
	path := filepath.Join(m.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		m.t.Fatal(err)
	}
	return path
}

func newProvider(t *testing.T) *provider {
	m, web := newMesh(t), newService(t)
	hq := m.found()
	p := &provider{mesh: m, hq: hq}
	until(t, timeout, "the first customer is added", func() bool { return hq.run("customers", "add", "acme", "--name", "Acme Ltd", "--yes").Code == 0 })
	hq.must("customers", "add", marker, "--name", "Zebra Crossing plc", "--contact", "Mrs Zebra", "--yes")
	of := func(code string, flags ...string) []string { return append(flags, "--customer", code) }
	p.callers = []*daemon{
		m.join(hq, "anna", "--role", "technician"),
		m.join(hq, "acme-it", of("acme", "--role", "technician")...),
		m.join(hq, "acme-srv", of("acme", "--tag", "web", "--site", "Main Office")...),
		m.join(hq, "acme-gw", of("acme", "--role", "gateway", "--site", "Main Office")...),
		m.join(hq, "acme-own", of("acme", "--owner-device")...),
		m.join(hq, "jo", "--role", "technician"),
	}
	theirs := []*daemon{
		m.join(hq, "zebra-it", of(marker, "--role", "technician")...),
		m.join(hq, "zebra-srv", of(marker, "--tag", "web", "--tag", "zebra-tag", "--site", "Main Office")...),
		m.join(hq, "zebra-gw", of(marker, "--role", "gateway", "--site", "Zebra Works")...),
	}
	moved := m.join(hq, "moved", of(marker, "--site", "Zebra Works")...)
	// The controller stands in zebra's rack.
	hq.must("device", "set", "hq", "--customer", marker, "--site", "Zebra Rack", "--yes")
	hq.must("device", "set", "zebra-srv", "--owner", "Zebra Smith", "--yes")
	for _, line := range []string{
		"routes add 127.91.91.0/30 --gateway acme-gw", "adopt printer 127.91.91.2 --gateway acme-gw",
		"routes add " + markedLAN + ".0/30 --gateway zebra-gw --name zebra-lan --tag zebra-net",
		"adopt printer " + markedLAN + ".1 --gateway zebra-gw", "adopt zebra-nas " + markedLAN + ".2 --gateway zebra-gw",
		"exit enable --gateway zebra-gw", "clients add zebra-phone --gateway zebra-gw --owner zebra",
	} {
		hq.must(append([]string{"--yes", "gateway"}, strings.Fields(line)...)...)
	}
	hq.apply(markedPolicy)
	hq.must("technicians", "grant", "jo", "--on", "customer:acme", "--manage", "--tag", "web", "--site", "Main Office", "--yes")
	hq.must("technicians", "grant", "zebra-it", "--on", "customer:zebra", "--manage", "--tag", "zebra-tag", "--site", "Zebra Works", "--yes")
	agree(t, slices.Concat(p.callers, theirs, []*daemon{hq, moved})...)

	link := read[struct{ Link string }](hq, "invite", "--customer", marker, "--tag", "zebra-new", "--uses", "5").Link
	claim := read[struct{ ID string }](m.at("zebra-new"), "join", link, "--name", "zebra-new", "--yes", "--no-wait").ID
	hq.must("sources", "add", "http", "acme-shop", web.URL+"/acme", "--customer", "acme", "--poller", "acme-gw", "--tag", "web")
	hq.must("sources", "add", "http", "zebra-shop", web.URL+"/zebra", "--customer", marker, "--poller", "zebra-gw", "--tag", "web")
	hq.signs(markedRules, "alerts", "rules")
	hq.signs(fmt.Sprintf("smtp: {server: '127.0.0.1:1', from: warren@example.com}\nreceivers:\n- {name: zebra-desk, webhook: %s/zebra}\nroutes:\n- {to: [zebra-desk], customer: zebra}\n", web.URL), "alerts", "notify")

	theirs[0].must("sources", "add", "http", "till", web.URL+"/zebra", "--poller", "zebra-gw")
	theirs[0].must("alerts", "notify", "add", "mail", "office", "it@zebra.example", "--severity", "info")
	theirs[0].must("alerts", "thresholds", "set", "BackupFailed", "off", "--on", "customer:zebra", "--on", "moved")
	long := read[madeInvite](hq, "invite", "--customer", marker, "--no-approval", "--expires", "30d").Link
	m.at("zebra-pc").must("join", long, "--name", "zebra-pc", "--yes", "--no-wait")
	m.at("zebra-pc").up()

	hq.must("script", "add", m.file("zebra-fix.sh", "echo zebra"), "--customer", marker)
	hq.must("script", "add", m.file("old.sh", "echo written for zebra before there were customers"))
	hq.must("script", "add", m.file("tidy.sh", "echo zebra"), "--customer", marker)
	hq.must("script", "add", m.file("tidy.sh", "echo tidy"), "--shared")
	theirs[0].must("script", "add", m.file("theirs.sh", "echo zebra"))
	theirs[0].must("searches", "save", "theirs", `device.customer == "zebra"`)
	hq.must("searches", "save", "zebra-servers", `"zebra-tag" in device.tags`)
	hq.must("searches", "save", "zebra-web", "tag:web", "--customer", marker, "--alert", "info")
	hq.must("patches", "feeds", "import",
		m.file("debian.zip", string(fakefeed.Zip(time.Now(), fakefeed.Debian12("CVE-2030-0001", "glibc", "99")))),
		m.file("kev.json", string(fakefeed.KEV(time.Now(), "CVE-2030-0001"))))
	hq.must("patches", "accept", "CVE-2030-0001", "--on", "zebra-srv", "--until", "9d", "--reason", "zebra knows of it")

	job := func(by *daemon, args ...string) string {
		return read[struct{ ID string }](by, slices.Concat([]string{"job", "create", "--yes", "--when-online"}, args, []string{"--", "true"})...).ID
	}
	jobs := []string{
		job(hq, "zebra-srv", "--name", "zebra-job", "--reason", "for zebra alone"),
		job(hq, "acme-srv", "zebra-srv", "--name", "acme-and-zebra", "--reason", "for acme and zebra"),
		job(hq, "customer:acme", "customer:zebra", "--continuous", "--reason", "for acme and zebra, always"),
		job(p.callers[0], "tag:web", "--continuous", "--name", "web"),
	}
	hq.must("run", "tag:web", "--yes", "--reason", "acme and zebra at once", "--", "true")
	hq.must("alerts", "maintenance", "customer:acme", "customer:zebra", "--reason", "acme and zebra move")
	hq.must("alerts", "maintenance", "tag:web", "--for", "9h", "--reason", "zebra has asked for it")
	theirs[0].must("shell", "zebra-srv", "--reason", "zebra has called", "--", "true")
	tickets := []string{
		read[ticket](theirs[1], "tickets", "ask", "zebra cannot print").ID,
		read[ticket](hq, "tickets", "open", "zebra moves", "--customer", marker).ID,
		read[ticket](hq, "tickets", "open", "ask zebra for the rent").ID,
		read[ticket](p.callers[2], "tickets", "ask", "acme cannot print").ID,
		read[ticket](hq, "tickets", "open", "zebra prints slowly", "--device", "moved").ID,
	}
	hq.prints("acme cannot print", "tickets")
	hq.must("run", "tag:web", "--yes", "--reason", "zebra has the fault of "+tickets[3], "--", "true")
	hq.prints("zebra-srv", "tickets", "show", tickets[3])
	hq.must("shell", "moved", "--reason", tickets[3], "--", "true")
	hq.prints("session on moved", "tickets", "show", tickets[3])
	hq.prints("ZebraIsUp", "alerts")
	hq.prints("zebra has called", "audit")
	hq.shows("zebra-shop", "online", "")
	for _, id := range jobs {
		hq.prints(`"done": `, "--json", "job", "show", id)
	}
	jobs = append(jobs, p.moveToAcme(theirs[0])...)
	hq.must("crisis", "start", "--customer", marker, "--reason", "zebra is flooded", "--until", "9h", "--essential", jobs[2])
	hq.must("crisis", "start", "--reason", "a storm", "--until", "9h", "--essential", jobs[0], "--essential", jobs[1], "--essential", jobs[3])

	id := func(o *daemon) string { return read[struct{ Node struct{ ID string } }](o, "status").Node.ID }
	server := id(theirs[1])
	p.needles = regexp.MustCompile(`(?i)` + marker + `|` + regexp.QuoteMeta(markedLAN) + `|` + id(theirs[2]))
	p.words = words{
		any: []string{"acme-srv", "moved", "tag:web", "zebr", server},
		byName: map[string][]string{
			"job":      jobs,
			"ticket":   append(tickets, "T-"),
			"id":       {claim, server},
			"kind":     {"script", "search", "silence", "rules", "receivers", "report", "profile", "source", "customer", "thresholds", "crisis", "job", "customer-thresholds", "customer-receivers"},
			"name":     {"acme-srv", "zebr", "tidy", "old", "theirs"},
			"customer": {"acme", "zebr", "Zebr Crossing plc"},
			"selector": {"true", "customer:acme", "customer:zebr", "site:Main Office", "tag:zebr-tag", "zebr-srv", "theirs", server},
			"site":     {"Main Office", "Zebr Works"},
			"host":     {"printer", "zebr-nas"},
			"count_by": {"customer", "site", "tags"},
			"reason":   nil,
			"search":   {"acme-srv", "moved", "tag:web", "zebr", server, "print"},
			"machine":  {"acme-srv", "moved", "tag:web", "zebr", server, id(moved)},

			"expressions": {`{__name__=~"warren_up|ALERTS|zeb.+"}`},
		},
	}
	recording := hq.findsRecording("true", "complete", "zebra-srv")
	p.words.byName["id"] = append(p.words.byName["id"], recording.ID, recording.Recording)
	p.words.byName["prefix"] = append(p.words.byName["prefix"], "0", recording.ID)
	p.fillRegister()
	p.fillBackups()
	until(t, timeout, "zebra's rule has let go of the machine that has moved", func() bool {
		type alert struct{ Name, State string }
		return !slices.Contains(read[[]alert](hq, "alerts", "--device", "moved"), alert{"ZebraIsUp", "firing"})
	})
	return p
}

// moveToAcme has zebra's technician work on the machine "moved", and then gives that to acme. It
// returns the IDs of zebra's jobs there.
func (p *provider) moveToAcme(technician *daemon) (jobs []string) {
	for _, terms := range [][]string{
		{"moved", "--when-online", "--name", "zebra-once"},
		{"moved", "--every", "@yearly", "--name", "zebra-yearly"},
		{"customer:zebra", "--every", "@yearly", "--name", "zebra-all"},
		{"site:Zebra Works", "--continuous", "--name", "zebra-site"},
	} {
		args := slices.Concat([]string{"job", "create", "--yes"}, terms, []string{"--", "echo", "for zebra"})
		jobs = append(jobs, read[struct{ ID string }](technician, args...).ID)
	}
	technician.must("run", "moved", "--", "echo", "zebra at once")
	technician.must("alerts", "maintenance", "moved", "--at", time.Now().Add(time.Hour).Format(time.RFC3339), "--reason", "zebra tidies up")
	technician.prints("for zebra", "job", "logs", jobs[0])
	technician.prints("for zebra", "job", "logs", jobs[3], "moved")
	p.hq.prints("ZebraIsUp", "alerts", "--device", "moved")
	p.hq.must("device", "set", "moved", "--customer", "acme", "--site", "Main Office", "--yes")
	agree(p.t, p.hq, p.callers[0], technician)
	technician.prints("for zebra", "job", "logs", jobs[0])
	return jobs
}

func (p *provider) sweep(way http.RoundTripper) *sweep {
	return &sweep{t: p.t, way: way, words: p.words, needles: p.needles}
}

func (o *daemon) socket() *http.Transport {
	way := peertls.Transport(func(ctx context.Context) (net.Conn, error) { return platform.DialSocket(ctx, platform.Dir(o.dir)) })
	o.mesh.t.Cleanup(way.CloseIdleConnections)
	return way
}

// inside runs the machine's kernel in this process in place of its program, so that use can call
// other machines as it.
func (o *daemon) inside(use func(host.Host)) {
	o.stop()
	o.runInProcess(use)
	o.up()
}

// runInProcess runs the kernel of a machine that is stopped, until use returns.
func (o *daemon) runInProcess(use func(host.Host)) {
	t := o.mesh.t
	ctx, cancel := context.WithCancel(t.Context())
	var h host.Host
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- node.Run(ctx, node.Config{
			Dir: platform.Dir(o.dir), Up: platform.Config{Loopback: true, Listen: ":" + strconv.Itoa(o.port)}, Log: slog.New(slog.DiscardHandler),
			Features: host.Features{{Open: func(opened host.Host) { h = opened }}}, Ready: func() { close(ready) },
		})
	}()
	select {
	case <-ready:
		func() {
			defer func() { cancel(); <-ended }()
			use(h)
		}()
	case err := <-ended:
		cancel()
		t.Errorf("%s does not start: %v", o.name, err)
	}
}

// sweepOthers calls the controller on its node port, and each peer on its ports in the overlay.
func (p *provider) sweepOthers(name string, h host.Host) {
	const peerPort, metricsPort = 418, 420
	p.sweep(h.Controllers.To(h.Machine.Trust().Controllers()[0])).findsNothing(name+" on the controller", 1)

	var sweeps sync.WaitGroup
	defer sweeps.Wait()
	for _, peer := range h.Machine.Plan().Mesh.Peers {
		d, _ := h.Machine.Trust().Device(peer.ID)
		ctx, cancel := context.WithTimeout(p.t.Context(), timeout)
		path, err := h.Peers.Reach(ctx, d)
		cancel()
		if !path.Online {
			p.t.Fatalf("%s does not reach %s: %v", name, d.Name, err)
		}
		ports := map[uint16]int{peerPort: 2}
		if name == "acme-srv" && d.Name == "hq" {
			ports[metricsPort] = 1
		}
		for port, routes := range ports {
			way := peertls.Transport(func(ctx context.Context) (net.Conn, error) {
				return h.Tunnel.Dial(ctx, "tcp", netip.AddrPortFrom(h.Machine.Mesh.Address(d.ID), port))
			})
			sweeps.Go(func() {
				defer way.CloseIdleConnections()
				p.sweep(way).findsNothing(fmt.Sprintf("%s on port %d of %s", name, port, d.Name), routes)
			})
		}
	}
}

// commands put together what several routes give, or need a request that a sweep cannot make.
var commands = []string{
	"status", "doctor", "devices", "names", "ssh-config", "gateway sites", "gateway hosts", "job list", "alerts", "policy show", "patches", "crisis",
	"audit --limit 0 --json", "audit --machine moved", "device set moved --undo --dry-run", "device set acme-srv --tag -web --dry-run", "alerts notify show",
	"searches", "patches feeds", "patches vulnerabilities --all --json", "patches vulnerabilities --by cve --all --format csv", "patches apply true --exploited --dry-run",
	"job list --device moved", "device moved", "alerts --device moved", "alerts silences",
	"tickets --all --search print", "tickets --all --search T-", "tickets --all --device moved", "tickets --overdue",
	"sessions recordings", "sessions recordings --search true", "sessions export 0 --out -", "__complete sessions export ",
	"run true --dry-run -- true", "wake true --dry-run", "device set acme-srv --tag x --dry-run", "report health", "report summary customer:acme",
	"__complete shell ", "__complete ping ", "__complete run ", "__complete devices ", "__complete script show ", "__complete job show ",
	"__complete customers show ", "__complete policy explain ", "__complete gateway hosts --site ", "__complete sources show ",
}

// counts are numbers that the technician anna is shown, and the peers of the gateway, which relays for all.
func (p *provider) counts() string {
	anna := p.callers[0]
	type job struct {
		Targets int
		Counts  map[string]int
	}
	return fmt.Sprintln(
		len(read[[]any](anna, "devices")), len(read[[]any](anna, "technicians")), len(read[[]any](anna, "gateway", "sites")),
		len(read[struct{ Names []any }](anna, "names").Names), read[struct {
			Peers int `json:"peers_total"`
		}](p.callers[3], "status"),
		read[[]struct{ Machines int }](anna, "customers"), read[[]job](anna, "job", "list"),
		regexp.MustCompile(`\d+ machines?`).FindAllString(anna.run("alerts").Stderr, -1),
		read[[]struct{ Rows int }](anna, "register"), len(read[[]any](anna, "tickets", "--all")),
		p.overviewCounts(anna),
	)
}

// overviewCounts are the numbers behind the console's tiles that no command prints.
func (p *provider) overviewCounts(technician *daemon) []int {
	local := client.NewLocal(platform.Dir(technician.dir))
	defer local.Close()

	patches, patchesErr := local.Patches.Count(p.t.Context(), &jobv1.PendingPatchesRequest{})
	jobs, jobsErr := local.Jobs.List(p.t.Context(), &jobv1.ListJobsRequest{AttentionSince: 1})
	if patchesErr != nil || jobsErr != nil || patches.GetMachines() == 0 {
		p.t.Fatalf("the patches are %v: %v; the jobs: %v", patches, patchesErr, jobsErr)
	}
	return []int{int(patches.GetMachines()), int(patches.GetNoAccess()), len(jobs.GetJobs())}
}

// checkCommands fails if a command on the machine shows the marker, or gives away that it exists.
func (p *provider) checkCommands(o *daemon) {
	for _, line := range slices.Concat(commands, backupCommands, p.registerCommands()) {
		r := o.run(strings.Split(line, " ")...)
		if finding := excerpt(p.needles, []byte(r.Stdout+r.Stderr)); finding != "" {
			p.t.Errorf("%s: warren %s gives %s", o.name, line, finding)
		}
	}
	// What is hidden answers as what does not exist.
	for _, line := range []string{
		"device WORD-srv", "ping WORD-nas", "names WORD-gw", "customers show WORD", "script show WORD-fix", "job show WORD-job", "sources show WORD-shop", "devices WORD-servers",
		"register show components WORD-srv", "register show vendors WORDwholesale --impact", "register history vendors WORDformer", "register list people --customer WORD",
		"audit --customer WORD", "audit --person WORD-it", "audit --machine WORD-srv", "revoke WORD-srv --reason x --dry-run", "approve WORD-new --yes",
		"device set acme-srv --customer WORD --dry-run", "device set acme-srv --name WORD-srv --dry-run", "alerts notify test WORD-desk",
		"sources add tcp x 127.0.0.1:1 --poller WORD-gw --dry-run", "alerts thresholds set BackupFailed off --on customer:WORD --dry-run",
		"patches vulnerabilities WORD-srv", "patches vulnerabilities --customer WORD", "patches accept CVE-2030-0001 --on WORD-srv --remove", "searches set WORD-web --alert off",
		"tickets --device WORD-srv", "tickets --all --search WORD", "report access --customer WORD", "snapshots WORD-srv --all", "snapshots files WORD-srv", "snapshots take acme-srv --plan WORD-plan",
	} {
		answer := func(word string) string {
			r := o.run(strings.Fields(strings.ReplaceAll(line, "WORD", word))...)
			return regexp.MustCompile(word+`|\(?\bid [a-z0-9]{8}\)?`).ReplaceAllString(r.String(), "")
		}
		if hidden, missing := answer(marker), answer("okapi"); hidden != missing {
			p.t.Errorf("%s: warren %s differs:\n%s\n%s", o.name, line, hidden, missing)
		}
	}
}

// checkTickets fails unless the desk's counts and acme's report have acme's one ticket, and nothing
// of the time when the machine "moved" was zebra's.
func (p *provider) checkTickets(technician *daemon) {
	local := client.NewLocal(platform.Dir(technician.dir))
	defer local.Close()
	list, err := local.Desk.List(p.t.Context(), &deskv1.ListTicketsRequest{Search: "print"})
	if err != nil || list.GetTotal() != 1 || list.GetOpen() != 1 {
		p.t.Fatalf("the queue is %v: %v", list, err)
	}

	id := list.GetTickets()[0].GetId()
	if shown := technician.run("tickets", "show", id); strings.Contains(shown.Stdout, "moved") {
		p.t.Errorf("the ticket has a session of another customer: %s", shown)
	}

	month := time.UnixMilli(list.GetTickets()[0].GetOpening().GetTime()).Format("2006-01")
	technician.prints("Tickets opened: 1, closed: 0, still open: 1.", "report", "summary", "customer:acme", "--month", month)
	p.hq.prints("Tickets opened: 1, closed: 0, still open: 1.", "report", "summary", "acme-srv", "moved", "--month", month)
}

func TestNobodySeesAnotherCustomer(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	restictest.Program(t)
	p := newProvider(t)
	anna, manager := p.callers[0], p.callers[5]
	p.checkTickets(anna) // before the sweeps, which open tickets

	var all sync.WaitGroup
	for _, o := range p.callers[:5] {
		all.Go(func() { p.sweep(o.socket()).findsNothing(o.name+" on its socket", 20) })
	}
	all.Wait()
	for _, o := range p.callers {
		all.Go(func() { p.checkCommands(o) })
	}
	all.Wait()
	for _, o := range p.callers[:5] {
		o.inside(func(h host.Host) { p.sweepOthers(o.name, h) })
	}

	// Hiding has taken nothing of acme, and of a job for both it leaves what happened there.
	anna.prints("acme-gw", "devices")
	manager.prints("acme-srv", "audit", "--limit", "0")
	anna.prints("printer", "gateway", "hosts")
	anna.prints("echo tidy", "script", "show", "tidy")
	anna.prints("IsUp", "alerts")
	anna.prints("acme-srv", "snapshots")
	anna.prints("Ann Acme", "register", "show", "components", "acme-srv")
	if anna.keeps("ebra") || p.callers[1].keeps("Acme") {
		t.Error("a technician's disk has rows that they may not read")
	}
	anna.prints("acme-srv", "job", "show", p.words.byName["job"][1])
	if leader := read[struct{ Leader string }](p.callers[2], "status").Leader; leader != "hq" {
		t.Errorf("the leader is %q", leader)
	}

	before := p.counts()
	agree(t, p.hq, anna, p.join(p.hq, "zebra-2", "--customer", marker, "--tag", "web", "--site", "Zebra Docks"), p.join(p.hq, "zebra-3", "--customer", marker, "--role", "technician"))
	p.hq.prints("zebra-2", "--json", "job", "show", p.words.byName["job"][2]) // the table names only five machines of a state
	if after := p.counts(); after != before {
		t.Errorf("anna counted %s, and once zebra has grown %s", before, after)
	}

	// An admin has the right to all that a filled request would do, so theirs are empty.
	admin := p.sweep(p.hq.socket())
	admin.words = words{}
	admin.run()
	if len(admin.found) < 25 {
		t.Errorf("an admin finds the marker on only %d routes: %v", len(admin.found), admin.found)
	}
	if found := fmt.Sprint(admin.found); !strings.Contains(found, "RecordingService/List") {
		t.Errorf("an admin does not find the marker in the recordings: %s", found)
	}
	t.Logf("an admin finds the marker on %d routes", len(admin.found))
}

// A manager's sweeps have a mesh of their own, because they change it.
func TestAManagerSeesNoOtherCustomer(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	restictest.Program(t)
	p := newProvider(t)
	manager := p.callers[5]
	manager.inside(func(h host.Host) { p.sweepOthers(manager.name, h) })
	// This comes last, because the requests of a manager do change and remove the machines of acme.
	p.sweep(manager.socket()).findsNothing("the manager on their socket", 20)
}

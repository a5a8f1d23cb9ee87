//go:build linux

package system

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/internal/testing/needtest"
	"warren/internal/testing/netnstest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

// What a release stores has paths and ports in it. So it is made and opened in the same place, in
// namespaces of the test's own.
const (
	storedFolder = "/run/stored"
	// storedService is a web service that demands a token, and storedWebhook receives alerts.
	storedService = "127.0.0.1:8001"
	storedWebhook = "127.0.0.1:8002"
	storedAPI     = "127.0.0.1:8003"
)

// storedMesh is a mesh that a release has made and filled. hq is its controller and an admin's machine.
// anna is an admin. ben works for the customer acme, and has the store for backups. gw is a gateway and
// poller, and is backed up. laptop is a private machine, bot a service account, and newcomer waits for
// approval.
type storedMesh struct {
	*mesh
	storedFacts
	archive  string
	service  *service
	receiver webhook
	// isRecording is set while the release itself opens what it has stored.
	isRecording bool
}

// storedFacts are what a test has to know about the archive of a release.
type storedFacts struct {
	Format int
	// Time is what the clocks showed when the archive was made.
	Time time.Time
	// Link is an invite that nobody has used, and Claim the request of newcomer.
	Link, Claim string
	// OpenLink is an invite without approval, and Ticket the ID of a ticket with an answer.
	OpenLink, Ticket string `json:",omitempty"`
	// Token is the service account's, and Proposal a job that it has proposed.
	Token    string  `json:",omitempty"`
	Proposal request `json:",omitzero"`
	// Availability is gw's row in the report of its first day.
	Availability string `json:",omitempty"`
	// Answers has what the release printed as JSON, by machine and command.
	Answers map[string]map[string]any
}

// This build opens what each release has stored, on the day on which it was stored. Every command says all
// that it said with the release, and the mesh goes on from there.
func TestWhatEachReleaseStoredOpens(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	skipUnlessClocksShift(t)
	needtest.Programs(t, "dpkg")
	restic := restictest.Program(t)
	archives, err := os.ReadDir("testdata/stored")
	if len(archives) == 0 {
		t.Fatalf("there is no archive: %v", err)
	}

	for _, archive := range archives {
		t.Run(archive.Name(), func(t *testing.T) {
			if !netnstest.Enter(t) {
				return
			}
			s := newStoredMesh(t, archive.Name())
			netnstest.Sh(t, "tar -xzf "+s.archive)
			facts, err := os.ReadFile("facts.json")
			s.check(err)
			s.check(json.Unmarshal(facts, &s.storedFacts))

			s.setClocks(s.exe, restic, s.Time)
			s.openEverything()
		})
	}
}

// newStoredMesh has no machine yet. It makes its folder the working directory.
func newStoredMesh(t *testing.T, archiveName string) *storedMesh {
	t.Helper()
	s := &storedMesh{mesh: newMesh(t)}
	archive, err := filepath.Abs(filepath.Join("testdata", "stored", archiveName))
	s.check(err)
	s.archive = archive
	s.check(os.Mkdir(storedFolder, 0o700))
	s.check(os.Chdir(storedFolder)) //nolint:usetesting // the process runs this test alone
	netnstest.Sh(t, "mount -t tmpfs none /var/lib/dpkg")
	s.installLibc("2.36-9")

	for i, name := range []string{"hq", "anna", "ben", "gw", "laptop", "bot", "newcomer", "invited", "restored", "unapproved"} {
		s.at(name).dir = filepath.Join(storedFolder, name)
		s.at(name).port = 7000 + 10*i
		s.at(name).env = []string{"WARREN_RESTIC=" + filepath.Join(storedFolder, "programs"), "TZ=UTC"}
	}
	s.service = newService(t)
	s.serve(storedService, s.service.Config.Handler)
	s.serve(storedWebhook, &s.receiver)
	return s
}

// installLibc makes one package all that the machines find installed.
func (s *storedMesh) installLibc(version string) {
	const status = "Package: libc6\nStatus: install ok installed\nArchitecture: amd64\nSource: glibc\nVersion: "
	s.check(os.WriteFile("/var/lib/dpkg/status", []byte(status+version+"\n"), 0o600))
}

func (s *storedMesh) serve(address string, handler http.Handler) {
	listener, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", address)
	s.check(err)
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: handler, ReadHeaderTimeout: timeout}}
	server.Start()
	s.t.Cleanup(server.Close)
}

// setClocks has the machines run copies of warren and restic whose clocks go on from a given time. The
// restic that the admin has signed is a script that starts this one, which keeps the archives small.
func (s *storedMesh) setClocks(warren, restic string, now time.Time) {
	offset := time.Until(now).Round(time.Second) + time.Second
	s.exe = s.shiftedWithHelpers(warren, offset)
	if s.Format >= 13 {
		netnstest.Sh(s.t, "ln -sf "+s.shiftedProgram(restic, offset)+" /run/restic")
	}
}

// members returns the running machines of the release, but not the controller.
func (s *storedMesh) members() (members []*daemon) {
	for name, since := range map[string]int{"anna": 3, "ben": 3, "gw": 3, "laptop": 3, "bot": 18} {
		if s.Format >= since {
			members = append(members, s.at(name))
		}
	}
	return members
}

func startAll(machines ...*daemon) {
	for _, o := range machines {
		o.begin()
	}
	for _, o := range machines {
		o.starts()
	}
}

// openEverything first runs the controller and the members apart, so that neither can send the other what it
// has failed to open.
func (s *storedMesh) openEverything() {
	hq := s.at("hq")
	hq.up()
	s.checkAnswers(hq, slices.Concat(s.listsInBackup(), listsOfController()))
	if s.Format >= 9 {
		s.checkHistory()
	}
	hq.stop()

	startAll(s.members()...)
	s.checkMembersAlone()

	hq.up()
	s.checkWholeMesh()

	for _, o := range append(s.members(), hq, s.at("newcomer"), s.at("invited")) {
		o.crash()
	}
	s.checkBackups()
}

// checkHistory compares the seconds for which gw was up and down on its first day. The monthly report has
// files of its own, which outlast the series.
func (s *storedMesh) checkHistory() {
	firstDay := s.Time.Add(-2 * oneDay).Format(time.DateOnly)
	report := strings.Fields(s.at("hq").must("report", "availability", "gw", "--month", firstDay[:7], "--until", firstDay, "--format", "csv"))
	row := report[len(report)-1]
	if s.isRecording {
		s.Availability = row
	}
	if !strings.HasPrefix(row, s.Availability) || !strings.HasPrefix(row, "gw,") {
		s.t.Errorf("the availability is %s, and was %s", row, s.Availability)
	}
	s.at("hq").prints("Availability was", "report", "summary", "customer:acme", "--month", firstDay[:7], "--until", firstDay, "--language", "en")
}

// checkBackups restores the backup that an admin has made. The recovery key opens those in the store.
func (s *storedMesh) checkBackups() {
	restored := s.at("restored")
	recoveryKey := "hq/recovery.txt"
	if s.Format >= 18 {
		recoveryKey = "new-recovery.txt"
	}
	if s.Format >= 13 {
		s.at("hq").must("snapshots", "key", "identity", "--recovery-key", recoveryKey)
		restored.must("restore", "--identity", "identity", "--dry-run", "from-store.age")
	}

	restored.must("restore", "--passphrase-file", "passphrase", "mesh.age", "--yes")
	restored.up()
	if waitsForMembers := !s.isRecording || s.Format >= 19; waitsForMembers {
		restored.succeeds("controllers", "give-up", "--recovery-key", recoveryKey, "--yes")
	}
	s.checkAnswers(restored, s.listsInBackup())
	restored.succeeds("audit", "verify")
	restored.succeeds("invite")
}

// checkAnswers compares a machine's answers with the release's. While a release is being stored, it records
// them.
func (s *storedMesh) checkAnswers(o *daemon, lists []storedList) {
	s.t.Helper()
	textsByCommand := map[string][]string{}
	for _, list := range lists {
		if s.Format >= list.since {
			textsByCommand[list.command] = append(textsByCommand[list.command], list.texts...)
		}
	}

	if s.isRecording {
		s.Answers[o.name] = o.answers(textsByCommand)
		return
	}
	if len(s.Answers[o.name]) != len(textsByCommand) {
		s.t.Fatalf("%d answers of %s are recorded, and the test has %d commands", len(s.Answers[o.name]), o.name, len(textsByCommand))
	}

	const audit = "audit --limit 0"
	if records, ok := s.Answers[o.name][audit].([]any); ok {
		s.Answers[o.name][audit] = slices.DeleteFunc(records, s.isAfterArchive)
	}
	o.stillAnswers(s.Answers[o.name])
}

// isAfterArchive reports whether the release has added an audit record only when it tried the archive.
func (s *storedMesh) isAfterArchive(record any) bool {
	fields, _ := record.(map[string]any)
	written, err := time.Parse(time.RFC3339, fmt.Sprint(fields["time"]))
	s.check(err)
	return written.After(s.Time)
}

func (s *storedMesh) checkMembersAlone() {
	anna, ben := s.at("anna"), s.at("ben")
	s.checkAnswers(anna, listsOfTechnician())
	s.checkAnswers(s.at("gw"), listsOfDevice())
	anna.prints("hello", "shell", "gw", "--", "echo", "hello")
	if s.Format < 7 {
		return
	}

	if sharing := read[struct{ State string }](s.at("laptop"), "sharing").State; sharing != "on" {
		s.t.Errorf("the private machine's sharing is %s", sharing)
	}
	if s.Format < 9 {
		return
	}

	s.service.isPolled("/private", 1, timeout, "with the token that the release has sealed")
	ben.must("unlock", "--secret-file", "passphrase")
	if s.Format >= 13 {
		ben.prints("open sesame", "secrets", "open", "safe")
	}
}

// checkWholeMesh finishes what the release has left half done, and uses what it has sealed.
func (s *storedMesh) checkWholeMesh() {
	anna := s.at("anna")
	anna.succeeds("approve", s.Claim, "--yes")
	claim := read[struct{ ID string }](s.at("invited"), "join", s.Link, "--name", "invited", "--yes", "--no-wait")
	anna.succeeds("approve", claim.ID, "--yes")
	startAll(s.at("newcomer"), s.at("invited"))
	for _, name := range []string{"newcomer", "invited"} {
		anna.prints("hello", "shell", name, "--", "echo", "hello")
	}

	if s.Format >= 7 {
		anna.prints("while hq was down", "audit", "--json")
		anna.prints("hello from gw", "run", "gw", "--library", "greet", "--yes")
		anna.signs(`{groups: [{name: shop, rules: [{alert: GatewayRuns, expr: 'warren_up{device="gw"} == 2'}]}]}`, "alerts", "rules")
		until(s.t, timeout, "the receiver hears that the alert has ended", func() bool { return strings.HasSuffix(s.receiver.states(), "resolved") })
	}
	if s.Format >= 13 {
		anna.succeeds("snapshots", "restore", "gw", "--to", "gw:"+storedFolder+"/back")
		netnstest.Sh(s.t, "cmp saved back"+storedFolder+"/saved")
		anna.prints("Nobody answers", "tickets")
		s.at("unapproved").must("join", s.OpenLink, "--name", "unapproved", "--yes")
		if r := anna.run("invite"); !strings.Contains(r.Stderr, "sha256sum") {
			s.t.Errorf("an invite has no line that installs the published package: %v", r)
		}
		anna.succeeds("crisis", "end", "--yes")
	}
	if s.Format >= 18 {
		bot := serviceAccount{s.at("bot"), "http://" + storedAPI, s.Token}
		until(s.t, timeout, "the API takes the release's token", func() bool {
			_, answer := bot.post(fleetv1connect.SearchServiceSearchProcedure, "{}")
			return strings.Contains(answer, `"gw"`)
		})
		job := read[request](anna, s.Proposal.approval()...).Job
		anna.prints("it was approved", "job", "logs", job)
	}
	anna.succeeds("audit", "verify")
}

// storedList is a command that lists stored data, with the format of the first release that has it. The
// texts show that the release's answer, as compact JSON, has that data.
type storedList struct {
	since   int
	command string
	texts   []string
}

func (s *storedMesh) listsInBackup() []storedList {
	return []storedList{
		{3, "policy show", []string{"Ben works at the branch"}},
		{3, "policy history", []string{"anna"}},
		{3, "technicians", []string{"ben"}},
		{3, "invites", []string{"anna"}},
		{3, "pending", []string{"newcomer"}},
		{3, "device gone", []string{`"revoked":true`}},
		{3, "audit --limit 0", []string{"mesh founded", "it was stolen"}},
		{7, "alerts rules show", []string{"GatewayRuns"}},
		{7, "alerts notify show", []string{"desk"}},
		{7, "alerts silences", []string{"moving"}},
		{7, "storage show", []string{"90d"}},
		{7, "report schedules", []string{"monday"}},
		{7, "searches", []string{"tag:kiosk"}},
		{7, "script show greet", []string{"hello from"}},
		{7, "gateway routes", []string{"127.9.0.0/24"}},
		{7, "gateway hosts", []string{"printer"}},
		{7, "gateway clients", []string{"phone"}},
		{9, "customers show acme", []string{"Acme Ltd"}},
		{9, "report branding", []string{"Nordlicht"}},
		{9, "alerts thresholds", []string{"pc-2"}},
		{9, "sources show vault", []string{`"has_secret":true`}},
		{9, "sources profiles show mine", []string{"1.3.6"}},
		{9, "register list people", []string{"Zofia Müller"}},
		{9, "register show contracts Fibre", []string{`"amount":"189.00"`, `"Room":"12"`}},
		{9, "register show components gw", []string{"Zofia Müller"}},
		{9, "register history contracts", []string{`"after":"Carl"`, `"effect":"removed"`}},
		{9, "loans", []string{"in May"}},
		{13, "alerts thresholds", []string{"97"}},
		{13, "secrets", []string{`"name":"safe"`}},
		{13, "snapshots plans", []string{"/saved"}},
		{13, "snapshots stores", []string{"/store"}},
		{13, "tickets show " + s.Ticket, []string{"Since today.", "We are coming.", "The roller is worn."}},
		{13, "crisis", []string{"flood"}},
		{18, "searches", []string{`"info"`}},
		{18, "technicians", []string{`"service_account":true`}},
	}
}

func listsOfController() []storedList {
	return []storedList{
		{7, "device gw", []string{"bookworm", "2.36-8"}},
		{7, `query warren_load1{device="gw"}[7d]@` + strconv.Itoa(storedSeconds), []string{"values"}},
		{7, "alerts", []string{"GatewayRuns", `"acknowledged_by":"anna"`}},
		{7, "job list", []string{"leap", "large", "mistake"}},
		{7, "job logs once", []string{"hello from gw"}},
		{9, "device s00002.plant", []string{`"desired":{"interval":"60"}`}},
		{13, "alerts notify status", []string{"acme-it"}},
		{13, "snapshots", []string{"last_backup"}},
		{13, "sessions recordings --search recorded", []string{"ben"}},
		{18, "patches feeds", []string{"debian"}},
		{18, "patches vulnerabilities gw --all", []string{"CVE-2030-0001"}},
	}
}

func listsOfTechnician() []storedList {
	return []storedList{
		{3, "policy show", []string{"Ben works at the branch"}},
		{7, "forwards", []string{"8004"}},
		{13, "register list people", []string{"Zofia Müller"}},
		{13, "secrets", []string{`"name":"safe"`}},
	}
}

func listsOfDevice() []storedList {
	return []storedList{
		{3, "device gone", []string{`"revoked":true`}},
		{3, "device anna", []string{"technician"}},
	}
}

//go:build linux

package system

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/internal/simulated"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/releasetest"
	"warren/internal/testing/restictest"
	"warren/internal/testing/waittest"
)

const upgradePolicy = `{
	"customers": {"acme": {}, "bolt": {}},
	"grants": [
		{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"]},
		// Ben works for Acme alone.
		{"src": ["ben"], "dst": ["customer:acme"], "record": "required", "verbs": ["*"], "users": ["*", "root"]},
		{"src": ["ben"], "dst": ["customer:acme"], "register": "write"},
	],
}`

// filledUpgrade is a mesh that the previous release has made, and filled with all that it can hold.
type filledUpgrade struct {
	*upgrade
	// hq2 is the second controller, and ben is a technician for the customer acme alone.
	hq2, ben *daemon
	// Each customer has one machine, which polls a service that demands a token. Acme's
	// also listens to the sensors of broker.
	acmePoller, boltPoller   *daemon
	acmeService, boltService *service
	broker                   string
	// policy is the text of the policy that the release applies.
	policy string
	ticket string
	// savedFile is in the backup plan of acme-gw, and firstBackup is when the release backed it up.
	savedFile, firstBackup string
	// bot reads the machines of acme, with a token that the release has made.
	bot serviceAccount
	// proposal is the bot's job that waits for the next step's approval.
	proposal request
	// step counts the calls of keepsWorking, so that each call writes new values.
	step int
}

// A filled mesh is upgraded one machine at a time. Old and new machines work together at every step, and
// every list says all that it said before. A backup that the release made restores with this build.
func TestUpgradeFromPreviousRelease(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	restictest.Program(t)
	u := &filledUpgrade{upgrade: meshOf(t, releasetest.Previous), policy: upgradePolicy}
	u.addMachines()
	u.addSources()
	u.addSensors()
	u.addRows()
	u.addCustomerServices()
	u.addAutomation()

	u.upgradeInTurn(u.backedUpLists(), func() {
		u.step++
		u.checkPollsAndRows()
		u.checkCustomerServices()
		u.checkUnprotectedKeys()
		u.checkNoticeWaits()
		if u.runs(u.hq2) { // until a controller is upgraded, only the release takes part in these
			u.checkFileBackups()
			u.checkServiceAccount()
			u.anna.prints("debian", "patches", "feeds", "--json")
		}
	})
}

// upgradeInTurn upgrades all machines, and calls keepsWorking for each mixture of builds. Then it
// restores a controller from the release's backup, and compares the lists that a backup holds.
func (u *filledUpgrade) upgradeInTurn(backedUp map[string][]string, keepsWorking func()) {
	t := u.t
	inBackup := u.anna.answers(backedUp)
	withSensors := u.anna.answers(sensorLists())
	expected := maps.Clone(inBackup)
	maps.Copy(expected, withSensors)
	passphrase := u.file("passphrase", "correct horse\n")
	backup := filepath.Join(u.dir, "mesh.age")
	agree(t, u.members...)
	u.hq.must("backup", "--passphrase-file", passphrase, backup)

	t.Log("A new technician and a new poller work with old controllers.")
	u.to(u.ben)
	u.to(u.boltPoller)
	keepsWorking()

	// Any controller may answer a query, and each dates the samples by its own clock. So the
	// history is read, now and later, while hq is the only controller that is up.
	u.hq2.stop()
	history := u.hq.answers(historyLists(time.Now()))
	u.hq.stillAnswers(withSensors)

	t.Log("An old and a new controller work together. Each change needs the votes of both.")
	u.hq2.exe = u.now
	u.hq2.up()
	keepsWorking()

	t.Log("A new controller opens what the release wrote. No other machine can send it the sensors again.")
	u.acmePoller.stop()
	u.hq2.stop()
	u.to(u.hq)
	u.hq.stillAnswers(withSensors)
	u.hq.stillAnswers(history)
	u.hq2.up()
	u.hq.stillAnswers(inBackup)
	u.acmePoller.up()

	t.Log("An old admin and an old poller work with new controllers.")
	u.checkProbesAreAnswered()
	keepsWorking()
	u.sealsSecret(u.hq, u.acmePoller)
	u.sealsSecret(u.anna, u.boltPoller)
	u.anna.stillAnswers(expected)
	maps.Copy(expected, u.rewordsPolicy())

	t.Log("A new poller opens the secret on its own disk. No controller can send it again.")
	u.hq.stop()
	u.hq2.stop()
	u.to(u.acmePoller)
	u.acmeService.isPolled("/private", 1, timeout, "with the secret that the release sealed")
	u.hq.up()
	u.hq2.up()

	t.Log("All machines are new.")
	u.to(u.anna)
	keepsWorking()
	u.anna.stillAnswers(expected)
	agree(t, u.members...)

	t.Log("The release's backup brings the mesh back after all machines are lost.")
	for _, o := range u.members {
		o.crash()
	}
	restored := u.at("restored")
	restored.exe = u.now
	restored.must("restore", "--passphrase-file", passphrase, backup, "--yes")
	restored.up()
	restored.succeeds("controllers", "give-up", "--yes")
	restored.stillAnswers(inBackup)
	restored.succeeds("register", "set", "vendors", "Acme Supplies", "note=restored")
	restored.succeeds("audit", "verify")
}

func (u *filledUpgrade) addMachines() {
	u.t.Helper()
	u.hq = u.found()
	u.hq.succeeds("customers", "add", "acme", "--name", "Acme Ltd", "--contact", "Ann", "--yes")
	u.hq.must("customers", "add", "bolt", "--name", "Bolt GmbH", "--language", "de", "--availability", "99.9", "--yes")
	u.anna = u.join(u.hq, "anna", "--role", "technician", "--admin")
	u.ben = u.join(u.hq, "ben", "--role", "technician")
	u.acmePoller = u.join(u.hq, "acme-gw", "--customer", "acme", "--role", "gateway", "--site", "Paris")
	u.boltPoller = u.join(u.hq, "bolt-srv", "--customer", "bolt", "--tag", "web")
	u.hq2 = u.grow(u.hq, "hq-2")[0]
	u.devices = []*daemon{u.acmePoller, u.boltPoller}
	u.members = []*daemon{u.hq, u.hq2, u.anna, u.ben, u.acmePoller, u.boltPoller}
	agree(u.t, u.members...)
	u.anna.apply(u.policy)
}

func (u *filledUpgrade) addSources() {
	u.t.Helper()
	u.acmeService = u.addPrivateSource(u.anna, "acme-vault", u.acmePoller)
	u.boltService = u.addPrivateSource(u.anna, "bolt-vault", u.boltPoller)
}

// addPrivateSource has an admin seal a token to a poller, and waits for a poll with that token.
func (u *filledUpgrade) addPrivateSource(admin *daemon, name string, poller *daemon) *service {
	u.t.Helper()
	web := newService(u.t)
	token := u.file("token", serviceToken+"\n")
	admin.succeeds("sources", "add", "http", name, web.URL+"/private", "--every", "1s", "--poller", poller.name, "--secret-file", token)
	web.isPolled("/private", 1, timeout, "as the source "+name)
	return web
}

// addSensors adds two sensors. The first keeps reporting. The second gets a setting and then
// falls asleep, so all that is known of it later was saved by the release.
func (u *filledUpgrade) addSensors() {
	u.t.Helper()
	broker := mqtttest.Start(u.t)
	sensors, err := simulated.New(broker.Client(u.t), 2)
	if err != nil {
		u.t.Fatal(err)
	}
	var reporting sync.WaitGroup
	u.t.Cleanup(reporting.Wait)
	reporting.Go(func() { sensors.Run(u.t.Context(), time.Second/2) })

	u.broker = broker.URL()
	source := []string{"sources", "add", "mqtt", "plant", u.broker, "--every", "1s", "--site", "Paris", "--tag", "plant"}
	u.anna.must(slices.Concat(source, simulated.Flags())...)
	u.anna.sees(`warren_sensor_value{name="interval"} == 30`, "s00001.plant", "s00002.plant")
	u.anna.succeeds("sensors", "set", "s00002.plant", "interval=60", "--yes")
	u.anna.sees(`warren_sensor_value{name="interval"} == 60`, "s00002.plant")
	sensors.With(simulated.Name(1), func(s *simulated.Sensor) { s.Asleep = true })
}

func (u *filledUpgrade) addRows() {
	u.t.Helper()
	add := func(customer, table string, fields ...string) {
		u.t.Helper()
		u.anna.must(slices.Concat([]string{"register", "set", table, "--customer", customer}, fields)...)
	}
	add("-", "vendors", "name=Example Telecom")
	add("acme", "vendors", "name=Acme Supplies")
	add("acme", "people", "name=Ann Acme", "email=ann@acme.example", "remote_days=3")
	add("bolt", "people", "name=Zofia Müller", "email=zofia@bolt.example")
	add("acme", "contracts", "name=Fibre", "vendor=Example Telecom", "cost=EUR 189", "start=2020-08-01", "Room=12")
	add("acme", "contracts", "name=Copper")
	add("acme", "components", "acme-gw", "kind=server", "holder=Ann Acme", "contract=Fibre", "critical=yes")
	u.anna.must("register", "set", "contracts", "Fibre", "contact=Carl")
	u.anna.must("register", "remove", "contracts", "Copper", "--yes")
}

// backedUpLists are verbs whose answers come from what a backup holds. Each has the texts by
// which its answer, as compact JSON, shows that the release has filled it.
func (u *filledUpgrade) backedUpLists() map[string][]string {
	return map[string][]string{
		"policy show":                      {"Ben works for Acme alone"},
		"customers show bolt":              {`"name":"Bolt GmbH"`, `"availability_target":99.9`, `"machines":2`},
		"sources show acme-vault":          {`"customer":"acme"`, `"has_secret":true`},
		"sources show bolt-vault":          {`"customer":"bolt"`, `"has_secret":true`},
		"register list people":             {"ann@acme.example", "Zofia Müller"},
		"register show contracts Fibre":    {`"amount":"189.00"`, `"Room":"12"`, `"contact":"Carl"`, `"name":"acme-gw"`},
		"register history contracts":       {`"after":"Carl"`, `"effect":"removed"`},
		"register show components acme-gw": {`"holder":"Ann Acme"`},
		"audit --limit 0":                  {"mesh founded", "acme-vault", "plant", "acceptance " + strings.ToLower(acceptedCVE)},
		"secrets":                          {`"name":"safe"`, `"ben"`},
		"tickets show " + u.ticket:         {"The printer jams", "Since today."},
		"snapshots plans":                  {u.savedFile},
		"technicians":                      {`"customer":"acme"`, `"service_account":true`},
		"alerts thresholds":                {"acme-gw", "98"},
		"searches":                         {"tag:unmatched", `"info"`},
	}
}

// sensorLists are like backedUpLists, but need the sensors, which a backup does not hold.
func sensorLists() map[string][]string {
	return map[string][]string{
		"customers":           {`"code":"acme","machines":4`, `"code":"bolt","machines":2`},
		"customers show acme": {`"machines":4`, "acme/Paris", `"ben"`},
		"sources show plant":  {`"devices":2`, "sensors/+/update"},
		"device s00002.plant": {`"desired":{"interval":"60"}`, `"settings":{"interval":"60"}`, `"drift":false`, "setting.changed"},
	}
}

// historyLists are queries for every sample up to a moment.
func historyLists(end time.Time) map[string][]string {
	samples := func(series string) string { return fmt.Sprintf("query %s[1h]@%d", series, end.Unix()+1) }
	return map[string][]string{
		samples(`warren_sensor_value{name="interval"}`): {"s00001.plant", "s00002.plant", `"30"]`, `"60"]`},
		samples(`warren_agentless_up`):                  {"acme-vault", "bolt-vault"},
	}
}

// checkPollsAndRows checks that polls, sensors, rows, shells and the audit log work between the
// builds that the machines run now, and that ben still sees only his customer.
func (u *filledUpgrade) checkPollsAndRows() {
	u.t.Helper()
	u.acmeService.isPolled("/private", 1, timeout, "by acme-gw")
	u.boltService.isPolled("/private", 1, timeout, "by bolt-srv")
	for _, source := range []string{"acme-vault", "bolt-vault", "plant"} {
		u.anna.shows(source, "online", "")
	}

	// The command goes to the sensor, and its reading comes back to machines of either build.
	interval := 100 + u.step
	u.ben.succeeds("sensors", "set", "s00001.plant", fmt.Sprint("interval=", interval), "--yes")
	for _, o := range []*daemon{u.hq, u.hq2, u.anna} {
		o.sees(fmt.Sprint(`warren_sensor_value{name="interval"} == `, interval), "s00001.plant")
	}

	for _, writer := range []*daemon{u.anna, u.ben} {
		note := fmt.Sprintf("step %d by %s", u.step, writer.name)
		writer.succeeds("register", "set", "vendors", "Acme Supplies", "note="+note)
		for _, reader := range []*daemon{u.hq, u.anna, u.ben} {
			reader.prints(note, "register", "show", "vendors", "Acme Supplies")
		}
	}

	u.opensShells()
	u.ben.succeeds("shell", "acme-gw", "--", "true")
	if people := u.ben.prints("Ann Acme", "register", "list", "people"); strings.Contains(people, "Zofia") {
		u.t.Errorf("ben sees a person of another customer:\n%s", people)
	}
	if devices := u.ben.prints("acme-vault", "devices"); strings.Contains(devices, "bolt") {
		u.t.Errorf("ben sees a device of another customer:\n%s", devices)
	}
	u.anna.succeeds("audit", "verify")
}

// checkProbesAreAnswered has the old admin do what the release does only after the new controllers and
// machines have said that they know it.
func (u *filledUpgrade) checkProbesAreAnswered() {
	u.t.Helper()
	u.anna.succeeds("job", "create", "bolt-srv", "--name", "last-day", "--every", "0 2 L 2 *", "--yes", "--", "true")
	u.anna.prints(`"scheduled": 1`, "job", "show", "last-day", "--json")
	u.anna.succeeds(slices.Concat([]string{"sources", "add", "mqtt", "probe", u.broker, "--site", "Paris", "--dry-run"}, simulated.Flags())...)
	u.anna.succeeds("sensors", "set", "s00001.plant", "interval=99", "--when-online", "--yes")
}

// sealsSecret checks that a poller opens a secret that an admin of the other build has sealed.
func (u *filledUpgrade) sealsSecret(admin, poller *daemon) {
	u.t.Helper()
	if u.runs(admin) == u.runs(poller) {
		u.t.Fatalf("%s and %s run the same build", admin.name, poller.name)
	}
	name := "sealed-by-" + admin.name
	u.addPrivateSource(admin, name, poller)
	admin.must("sources", "remove", name, "--yes")
}

// rewordsPolicy checks that a policy that this build has signed reaches the old members. It
// returns the old admin's answer.
func (u *filledUpgrade) rewordsPolicy() map[string]any {
	u.t.Helper()
	const comment = "Ben still works for Acme alone"
	earlier := u.acmePoller.policyRevision()
	u.hq.apply(strings.Replace(u.policy, "Ben works for Acme alone", comment, 1))
	until(u.t, timeout, "the old poller has the policy", func() bool { return u.acmePoller.policyRevision() > earlier })
	return u.anna.answers(map[string][]string{"policy show": {comment}})
}

package plan_test

import (
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/policy"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
	"warren/node/plan"
	"warren/session"
)

// keyedMesh is a random mesh, with a record of who holds which key that does not depend on the policy
// package.
type keyedMesh struct {
	*world
	random   *rand.Rand
	machines []string
	people   []string // technicians who are no admins
	// holders has, by machine, the names of the technicians there, and "controller".
	holders map[string][]string
}

type drawnGrant struct {
	Src     []string `json:"src"`
	Dst     []string `json:"dst"`
	Verbs   []string `json:"verbs"`
	Users   []string `json:"users,omitempty"`
	Within  string   `json:"within,omitempty"`
	Consent bool     `json:"consent,omitempty"`
}

func publicKeyOf(name string) []byte { return personKey(name)[ed25519.SeedSize:] }

func (m *keyedMesh) pick(from ...string) string { return from[m.random.IntN(len(from))] }

// addMachine adds a machine with a random customer, site and tag.
func (m *keyedMesh) addMachine(name, role string, isCandidate bool) {
	record := &warrenv1.DeviceRecord{Name: name, Roles: []string{role}, Customer: m.pick("", "acme", "globex"), Tags: []string{m.pick("desk", "shop")}}
	if record.GetCustomer() != "" {
		record.Site = record.GetCustomer() + "/office"
	}

	m.device(record, isCandidate)
	m.machines = append(m.machines, name)
	if role == "controller" {
		m.holders[name] = append(m.holders[name], "controller")
	}
}

func drawMesh(t *testing.T, random *rand.Rand) *keyedMesh {
	t.Helper()
	m := &keyedMesh{world: found(t, "hq"), random: random, holders: map[string][]string{"hq": {"owner"}}}
	m.addMachine("hq", "controller", false)
	m.addMachine("hq-2", "controller", random.IntN(2) == 0)
	for i := range 1 + random.IntN(3) {
		m.addMachine(fmt.Sprint("pc-", i), m.pick("device", "gateway"), false)
	}

	for i := range 2 + random.IntN(4) {
		name := fmt.Sprint("person-", i)
		laptop := fmt.Sprint("laptop-", i)
		m.addMachine(laptop, "technician", false)
		node := m.ids[laptop]
		record := &warrenv1.TechnicianRecord{Name: name, Key: publicKeyOf(name), Node: node[:], NotBefore: day0.Unix()}

		kind := "technician"
		if i > 0 {
			kind = m.pick("technician", "manager", "admin", "service account", "ended", "revoked")
		}
		record.Admin = kind == "admin"
		record.ServiceAccount = kind == "service account"
		if kind == "ended" { // by this machine's clock only
			record.NotAfter = day0.Add(time.Minute).Unix()
		}
		m.append(record)

		switch kind {
		case "manager":
			customer := m.pick("acme", "globex")
			m.append(&warrenv1.MandateRecord{Technician: record.GetKey(), Customer: customer, Tags: []string{"desk", "shop"}, Sites: []string{customer + "/office"}})
		case "revoked":
			m.revoke(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, record.GetKey())
			continue
		}
		m.holders[laptop] = []string{name}
		if kind == "technician" || kind == "manager" {
			m.people = append(m.people, name)
		}
	}
	return m
}

func (m *keyedMesh) drawGrant() drawnGrant {
	g := drawnGrant{
		Src:   []string{m.pick("*", "group:staff", "customer:acme", m.pick(m.people...), m.pick(m.people...))},
		Verbs: []string{m.pick("*", "*", "shell", "files", "run", "forward", "control")},
	}
	for range 1 + m.random.IntN(2) {
		g.Dst = append(g.Dst, m.pick("*", "*", "tag:desk", "site:office", "customer:acme", "customer:globex", "role:controller", "role:technician", m.pick(m.machines...)))
	}

	if g.Verbs[0] == "*" {
		g.Users = []string{"*", "root"}
	}
	g.Consent = g.Verbs[0] == "control" && m.random.IntN(2) == 0
	g.Within = m.pick("", "", "each")
	return g
}

// leadsToKeys reports whether the plan lets a person read a file or run a program without anybody's
// consent. It also returns whether some refusal names the keys as its cause.
func leadsToKeys(p session.Plan, person string) (allowed, refusedForKeys bool) {
	for _, verb := range []string{"shell", "files", "run", "forward", "view", "control", session.Rescue} {
		for _, user := range []string{"root", "ann"} {
			rights, err := p.Authorise(publicKeyOf(person), "", verb, user)
			allowed = allowed || (err == nil && !rights.Consent)
			if refusal, ok := errors.AsType[*session.Refusal](err); ok && refusal.Cause == session.CauseHoldsKeys {
				refusedForKeys = true
			}
		}
	}
	return allowed, refusedForKeys
}

func TestOnlyAGrantThatNamesAMachineLeadsToItsKeys(t *testing.T) {
	random := faulttest.Rand(t)
	seen := map[string]int{}
	for range waittest.Rounds(60, 1500) {
		m := drawMesh(t, random)
		grants := []drawnGrant{{Src: []string{"role:admin"}, Dst: []string{"*"}, Verbs: []string{"*"}, Users: []string{"*", "root"}}}
		for range 1 + random.IntN(5) {
			grants = append(grants, m.drawGrant())
		}
		text, err := json.Marshal(map[string]any{
			"groups":    map[string]any{"group:staff": m.people},
			"customers": map[string]any{"acme": map[string]any{"technicians": []string{"group:staff"}}, "globex": map[string]any{"technicians": m.people[:1]}},
			"grants":    grants,
		})
		if err != nil {
			t.Fatal(err)
		}
		view := m.view(text, day0.Add(time.Hour))

		for _, machine := range m.machines {
			p, err := plan.For(view, plan.Self{ID: m.ids[machine]})
			if err != nil {
				t.Fatal(err)
			}
			if allowed, _ := leadsToKeys(p.Session, "owner"); !allowed {
				t.Fatalf("the admin does not reach %s under %s", machine, text)
			}

			isNamed := slices.ContainsFunc(grants, func(g drawnGrant) bool { return slices.Contains(g.Dst, machine) })
			for _, person := range m.people {
				hasOthersKey := slices.ContainsFunc(m.holders[machine], func(holder string) bool { return holder != person })
				allowed, refusedForKeys := leadsToKeys(p.Session, person)
				switch {
				case hasOthersKey && allowed && !isNamed:
					t.Fatalf("%s reaches %s, which has the keys of %q, under %s", person, machine, m.holders[machine], text)
				case !hasOthersKey && refusedForKeys:
					t.Fatalf("%s is refused on %s, which has no key of another, under %s", person, machine, text)
				case hasOthersKey && allowed:
					seen["opened by name"]++
				case refusedForKeys:
					seen["refused"]++
				case allowed && len(m.holders[machine]) > 0:
					seen["their own machine"]++
				case allowed:
					seen["a machine without keys"]++
				}
			}
		}
	}

	if len(seen) < 4 {
		t.Errorf("the meshes are too plain to tell: %v", seen)
	}
}

func TestAMachineInheritsNoPortsOfARevokedNamesake(t *testing.T) {
	w := build(t, "device hq controller\ndevice bob technician\ndevice db\ntechnician bob on bob\nrevoke technician bob")
	view := w.view([]byte(`{"grants": [{"src": ["bob"], "dst": ["db"], "ip": ["tcp:5432"]}]}`), day0)

	rules := policy.Compile(view.Policy, first(policy.Members(view.Log, day0)))
	if decision := rules.IP(w.ids["bob"], w.ids["db"], policy.TCP, 5432); decision.Allowed {
		t.Error(decision.Reason)
	}
}

func TestAWithheldGrantLeavesMonitoringConsentAndRecording(t *testing.T) {
	w := build(t, "device hq controller\ndevice desk technician\ndevice laptop technician\ntechnician ann on desk admin\ntechnician bob on laptop")
	view := w.view([]byte(`{"grants": [
		{"src": ["bob"], "dst": ["*"], "verbs": ["shell"], "record": "required"},
		{"src": ["bob"], "dst": ["role:technician"], "verbs": ["control"], "block": true, "notice": "optional"},
		{"src": ["bob"], "dst": ["desk"], "verbs": ["shell"], "users": ["support"]},
	]}`), day0)
	planOf := func(machine string) session.Plan {
		p, err := plan.For(view, plan.Self{ID: w.ids[machine]})
		if err != nil {
			t.Fatal(err)
		}
		return p.Session
	}
	bob := publicKeyOf("bob")

	if !slices.ContainsFunc(planOf("hq").Grants, session.Grant.Monitors) {
		t.Error("bob cannot monitor hq")
	}
	desk := planOf("desk")
	if rights, err := desk.Authorise(bob, "", "control", ""); err != nil || !rights.Consent || rights.Block || rights.NoticeOptional {
		t.Errorf("control of desk: %+v, %v", rights, err)
	}
	if rights, err := desk.Authorise(bob, "", "shell", "support"); err != nil || rights.Record != session.RecordRequired {
		t.Errorf("a shell on desk as support: %+v, %v", rights, err)
	}
	if _, err := desk.Authorise(bob, "", "shell", "ann"); err == nil {
		t.Error("the grant that names desk has lent its name to the grant on *")
	}
}

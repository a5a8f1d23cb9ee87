package discovery

import (
	"strings"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/node/fault"
)

func TestAdoptAll(t *testing.T) {
	r := newRig(t)
	adopt := func() (problems []string) {
		res, err := r.service().Adopt(r.admin, &agentlessv1.AdoptRequest{All: true, Secret: []byte("lab")})
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range res.GetAdopted() {
			if problem, _, _ := strings.Cut(a.GetProblem(), ";"); problem != "" {
				problems = append(problems, problem)
			}
		}
		return problems
	}
	problems := adopt()
	same(t, &problems, "192.168.1.4 needs a login for ipmi", "192.168.1.6 answers nothing that could be polled", "192.168.1.7 has no target for the kind http")
	same(t, &r.swept, "192.168.1.0/24 lab")
	same(t, &r.saved,
		"core-switch snmp 192.168.1.2 Paris map[] lab",
		"gw-192-168-1-3 http https://192.168.1.3/ Paris map[insecure:true]",
		"host-192-168-1-5 ping 192.168.1.5 Paris map[]")
	adopt()
	same(t, &r.saved)
}

func TestAdoptOne(t *testing.T) {
	r := newRig(t)
	adopt := func(address string, req *agentlessv1.AdoptRequest) error {
		req.Addresses = []string{address}
		_, err := r.service().Adopt(r.admin, req)
		return err
	}
	refused(t, adopt("192.168.1.99", &agentlessv1.AdoptRequest{}), fault.NotFound, "nothing answers")
	refused(t, adopt("192.168.1.4", &agentlessv1.AdoptRequest{}), fault.Invalid, "--username")
	refused(t, adopt("192.168.1.4", &agentlessv1.AdoptRequest{Name: "bmc", Secret: []byte("word"), Options: map[string]string{"username": "me"}}), 0, "")
	refused(t, adopt("192.168.1.4", &agentlessv1.AdoptRequest{}), fault.Conflict, "polled already, by bmc")
	// A password is never tried as a community.
	same(t, &r.swept, "192.168.1.99/32", "192.168.1.4/32", "192.168.1.4/32", "192.168.1.4/32")

	r.discover(t, &agentlessv1.DiscoverRequest{Community: []byte("lab")})
	refused(t, adopt("192.168.1.102", &agentlessv1.AdoptRequest{}), fault.Invalid, "needs the community")
	refused(t, adopt("192.168.1.102", &agentlessv1.AdoptRequest{Secret: []byte("lab")}), 0, "")
	refused(t, adopt("192.168.1.2", &agentlessv1.AdoptRequest{Kind: "aws"}), fault.Invalid, "cannot be adopted")
	refused(t, adopt("192.168.1.2", &agentlessv1.AdoptRequest{Kind: "ping"}), 0, "")
	same(t, &r.swept, "192.168.1.0/24 lab")
	same(t, &r.saved, "bmc ipmi 192.168.1.4 Paris map[username:me] word", "core-switch snmp 192.168.1.2 Paris map[] lab", "core-switch-192-168-1-2 ping 192.168.1.2 Paris map[]")

	r.route("Lyon", "192.168.1.0/24", "198.18.1.0/24")
	refused(t, adopt("192.168.1.5", &agentlessv1.AdoptRequest{}), fault.Invalid, "--site")
}

func TestEveryKindOfHostGetsATarget(t *testing.T) {
	for _, k := range source.Kinds() {
		text := guessTarget(k, &agentlessv1.Host{Address: "192.168.1.2", Ports: []uint32{22}})
		if target, err := source.ParseTarget(k, text); targetsOneHost(k) && (err != nil || target.Host != "192.168.1.2") {
			t.Errorf("%s: %q, %v", k.GetName(), text, err)
		}
	}
}

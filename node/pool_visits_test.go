package node

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/audit"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/internal/testing/faulttest"
	"warren/internal/testing/waittest"
	"warren/mesh"
	"warren/mesh/heartbeat"
	"warren/mesh/identity"
	"warren/node/api"
	"warren/node/host"
	"warren/node/host/hosttest"
	"warren/node/peertls"
	"warren/node/plan"
	"warren/node/view"
)

// pooled is a large mesh without a controller, in virtual time. Each machine has a real view,
// gossiper, memberlist and NewsService over HTTP/2, and the laptop has a real plan. The tunnels are
// a wan, the disk takes no time, and the test says when machines miss their controllers.
type pooled struct {
	*hosttest.World
	t       *testing.T
	wan     *wan
	log     *trust.Log
	keys    map[identity.NodeID]identity.NodeKey
	laptop  *simulated
	devices []*simulated
}

// simulated is a machine that is up.
type simulated struct {
	*member
	gossipPort, peerPort *socket
	// changed is when its view last did.
	changed atomic.Pointer[time.Time]
}

// planTime is how long a change of the view takes to reach the gossiper.
const planTime = 100 * time.Millisecond

type noDisk struct{}

func (noDisk) Load() ([]byte, error) { return nil, nil }
func (noDisk) Store([]byte) error    { return nil }

func (p *pooled) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pooled) append(record any) {
	s, err := trust.SignEntry(p.log.Draft(time.Now(), record), p.Owner)
	p.must(err)
	p.log, _, err = p.log.Extend([]*warrenv1.Statement{s}, nil)
	p.must(err)
}

func (p *pooled) admit(name, role, site string) identity.NodeID {
	key := p.Node(name)
	id := key.ID()
	p.keys[id] = key
	ipv4, err := p.log.FreeIPv4(id)
	p.must(err)
	p.append(&warrenv1.DeviceRecord{
		Key: key.Public(), Name: name, Roles: []string{role}, Site: site, Ownership: warrenv1.Ownership_OWNERSHIP_MANAGED,
		Ipv4: ipv4.AsSlice(), NotBefore: time.Now().Unix(), NotAfter: time.Now().Add(24 * time.Hour).Unix(),
	})
	if role == trust.RoleTechnician {
		p.append(&warrenv1.TechnicianRecord{Name: "at-" + name, Key: p.Node("at-" + name).Public(), Node: id[:], Admin: true, NotBefore: time.Now().Unix()})
	}
	return id
}

// newPooled has machines at sites of one size, which are up to 150 ms of a round trip away from
// the laptop. off is the share of machines that are off, and a twentieth of the sites are so entirely.
func newPooled(t *testing.T, chance *rand.Rand, machines, atSite int, off float64) *pooled {
	p := &pooled{World: hosttest.New(t), t: t, keys: map[identity.NodeID]identity.NodeKey{}}
	p.wan = &wan{sockets: map[netip.AddrPort]*socket{}, latency: map[netip.Addr]time.Duration{}, chance: chance}
	p.log = p.Log()
	laptop := p.admit("laptop", trust.RoleTechnician, "")
	p.admit("stolen", trust.RoleTechnician, "")
	for i := range machines {
		p.admit(fmt.Sprint("n-", i), trust.RoleDevice, fmt.Sprint("site-", i/atSite))
	}
	own, err := plan.For(plan.View{
		Log: p.log, Policy: p.View.Now().Policy, Now: time.Now(),
		Keys: func(id identity.NodeID) (identity.Keys, bool) {
			return identity.Keys{WireGuard: sha256.Sum256(id[:]), Disco: sha256.Sum256(id[1:])}, true
		},
		Endpoints: p.View.Facts().Endpoints,
	}, plan.Self{ID: laptop})
	p.must(err)
	if visited := len(slices.Concat(own.Pool.Others...)); visited != machines {
		t.Fatalf("the laptop's plan has %d machines in pools", visited)
	}
	p.laptop = p.open(laptop, own, 0)
	for _, pool := range own.Pool.Others {
		latency := time.Duration(1+chance.IntN(75)) * time.Millisecond
		dark := chance.IntN(20) == 0
		for i, id := range pool {
			if !dark && chance.Float64() >= off {
				others := slices.Concat(pool[:i], pool[i+1:])
				p.devices = append(p.devices, p.open(id, plan.Plan{Pool: &plan.Pool{Members: others}}, latency))
			}
		}
	}
	return p
}

func (p *pooled) open(id identity.NodeID, own plan.Plan, latency time.Duration) *simulated {
	held, err := view.Open(p.log.Mesh(), noDisk{})
	p.must(err)
	p.must(held.Adopt(p.log, p.View.Now().PolicyText, 1, view.Standing{}))
	m := &member{
		daemon: &daemon{key: p.keys[id], mesh: p.log.Mesh(), log: slog.New(slog.DiscardHandler), started: time.Now()},
		view:   held, presence: heartbeat.NewTable(p.log.Mesh()), auditor: &auditor{witness: new(audit.Witness)},
	}
	m.plan.Store(&own)
	address := m.mesh.Address(id)
	p.wan.latency[address] = latency
	s := &simulated{
		member: m, gossipPort: p.wan.listen(netip.AddrPortFrom(address, mesh.GossipPort)), peerPort: p.wan.listen(netip.AddrPortFrom(address, mesh.PeerPort)),
	}
	p.must(m.joinPool(s.gossipPort, s.gossipPort, s.gossipPort.dial))
	return s
}

// run starts every machine, and gives a function that ends them.
func (p *pooled) run(stranded bool) (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	all, byAddress := append(slices.Clone(p.devices), p.laptop), map[string]identity.NodeID{}
	for _, s := range all {
		byAddress[s.gossipPort.at.String()] = s.key.ID()
	}
	identify := func(ctx context.Context, c net.Conn) context.Context {
		return peertls.WithPeer(ctx, peertls.Peer{ID: byAddress[c.RemoteAddr().String()]})
	}
	for _, s := range all {
		s.gossip.stranded.Store(stranded)
		running.Go(func() { s.replan(ctx) })
		running.Go(func() { _ = s.gossip.run(ctx) })
		running.Go(func() { _ = peertls.Serve(ctx, peertls.Server(s.news(), identify), s.peerPort) })
	}
	running.Go(func() { _ = p.laptop.gossip.visitPools(ctx) })
	return func() {
		cancel()
		running.Wait()
		time.Sleep(3 * time.Minute) // for streams and idle connections
	}
}

func (s *simulated) news() http.Handler {
	service := api.NewNewsService(s.view, s.gossip.absentMachines)
	service.Facts, service.Visited = s.gossip.peersFacts, s.gossip.serveVisit
	_, handler := rpc.Service(warrenv1connect.RegisterNewsServiceHandler).Handler(service, host.PeerOptions(maxVisitBytes)...)
	return handler
}

// replan stands in for converge.
func (s *simulated) replan(ctx context.Context) {
	for ctx.Err() == nil {
		changed := s.view.Watch()
		s.gossip.applyPlan(s.view.Now(), s.currentPlan())
		s.replanned.Raise()
		select {
		case <-ctx.Done():
		case <-changed:
			s.changed.Store(new(time.Now()))
			retry.Pause(ctx, planTime)
		}
	}
}

// revoke revokes the stolen laptop and its technician in the order of api.Member, and gives how
// long each device that is up has taken to hold both, sorted.
func (p *pooled) revoke() (took []time.Duration) {
	stolen := p.Node("stolen").ID()
	machine, err := trust.SignRevocation(p.log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_NODE, stolen[:], "stolen", time.Now(), p.Owner)
	p.must(err)
	person, err := trust.SignRevocation(p.log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, p.Node("at-stolen").Public(), "stolen", time.Now(), p.Owner)
	p.must(err)
	began := time.Now()
	p.laptop.gossip.Say(machine)
	p.laptop.gossip.Say(person)
	for _, s := range []*warrenv1.Statement{machine, person} {
		_, err := p.laptop.view.Revoke(s)
		p.must(err)
	}
	lacks := func(s *simulated) bool { return len(s.view.Now().Log.Revocations()) < 2 }
	for slices.ContainsFunc(p.devices, lacks) {
		if time.Since(began) > time.Minute {
			p.t.Fatalf("%d machines lack the revocation after a minute", len(slices.DeleteFunc(p.devices, func(s *simulated) bool { return !lacks(s) })))
		}
		time.Sleep(time.Second)
	}
	time.Sleep(planTime)
	synctest.Wait()
	for _, s := range p.devices {
		took = append(took, s.changed.Load().Add(planTime).Sub(began))
	}
	slices.Sort(took)
	return took
}

// TestFaultRevocationAcrossPools: with every controller down, a revocation reaches each of 3,000
// machines that is up within 10 s. The controllers have either just fallen silent, so that nobody
// has noticed and the laptop does not know who is off, or been missed for a while.
func TestFaultRevocationAcrossPools(t *testing.T) {
	waittest.Long(t)
	for _, tt := range []struct {
		name     string
		atSite   int
		off      float64
		stranded bool
	}{
		{"small sites, unnoticed", 3, 0.2, false},
		{"small sites, stranded", 3, 0.2, true},
		{"large sites, unnoticed", 100, 0.2, false},
		{"large sites, stranded", 100, 0.2, true},
		{"large sites at night, unnoticed", 24, 0.85, false},
		{"large sites at night, stranded", 24, 0.85, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fault := faulttest.Begin(t, "R-06 across pools: "+tt.name)
			synctest.Test(t, func(t *testing.T) {
				p := newPooled(t, fault.Rand(0), fault.Pick(300, 3000), tt.atSite, tt.off)
				defer p.run(tt.stranded)()
				time.Sleep(5*time.Second + time.Duration(fault.Rand(1).Int64N(int64(minVisitInterval))))
				dials := p.laptop.gossipPort.dials.Load()
				took := p.revoke()
				worst := took[len(took)-1]
				if worst > 10*time.Second {
					t.Errorf("the last machine had it after %s", worst)
				}
				fault.Figure("pools", len(p.laptop.currentPlan().Pool.Others))
				fault.Figure("machines_up", len(took))
				fault.Figure("dials", p.laptop.gossipPort.dials.Load()-dials)
				fault.Figure("p50_ms", took[len(took)/2].Milliseconds())
				fault.Figure("worst_ms", worst.Milliseconds())
			})
		})
	}
}

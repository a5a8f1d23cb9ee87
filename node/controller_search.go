package node

import (
	"context"
	"slices"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/locate"
	"warren/node/problem"
	"warren/node/proposer"
	"warren/node/statedir"
)

const (
	// rereadInterval is how often a member without a controller checks whether `warren join` has
	// stored a new address.
	rereadInterval = 3 * time.Second
	// probeInterval is how often such a member checks who responds at the addresses that it knows.
	probeInterval = 30 * time.Second
)

// searchControllers looks for the controllers while none responds, until ctx ends. A controller may
// have moved to another address, or have been replaced by a successor that this machine's trust log
// (its list of members) does not have yet. Each find raises f.located, which makes the follower
// connect again at once.
func (f *follower) searchControllers(ctx context.Context) error {
	var probed time.Time
	for {
		changed := f.contactChanged.Watch()
		if !f.isCutOff() {
			retry.PauseOrWake(ctx, time.Hour, changed)
		}
		if !retry.Pause(ctx, retry.Jitter(rereadInterval)) {
			return nil
		}

		if !f.isCutOff() {
			continue
		}
		added := f.rereadAddresses()
		due := time.Since(probed) > probeInterval && !f.busy.Load() // spare an overloaded controller
		if added || due {
			probed = time.Now()
			f.probeAddresses(ctx)
		}
	}
}

// isCutOff reports whether this machine knows other controllers but reaches none of them.
func (f *follower) isCutOff() bool {
	known := f.member.knownControllers()
	return len(known) > 0 && !slices.ContainsFunc(known, func(c proposer.Controller) bool { return f.isFollowing(c.Node) })
}

// rereadAddresses loads the controllers' addresses from disk, and reports whether they have
// changed.
func (f *follower) rereadAddresses() bool {
	stored, err := f.member.files.Member()
	membership := f.member.membership()
	if err != nil || slices.Equal(stored.Controllers, membership.Controllers) {
		return false
	}

	membership.Controllers = stored.Controllers
	f.member.setMembership(membership)
	f.located.Raise()
	return true
}

// probeAddresses finds out who responds at the controllers' addresses: a controller that has moved,
// a successor that the trust log does not list yet, or a stranger that cannot prove to be either.
// It includes former controllers' addresses, which a successor may have taken over.
func (f *follower) probeAddresses(ctx context.Context) {
	m := f.member
	log := m.view.Now().Log
	var addresses []string
	for _, id := range append(log.Controllers(), m.storedControllers()...) {
		addresses = append(addresses, m.addressesOf(id)...)
	}
	slices.Sort(addresses)
	found, strangers := locate.Prober{Key: m.key, Proxy: m.proxy, Log: log}.Probe(ctx, slices.Compact(addresses))

	var successor identity.NodeID
	var moved []statedir.Controller
	for _, c := range found {
		id, _ := identity.ParseNodeID(c.Node)
		if !log.IsController(id) {
			successor = id
		}
		if !slices.Contains(m.addressesOf(id), c.Address) {
			moved = append(moved, c)
		}
	}
	if err := m.files.AddControllers(moved); err != nil {
		m.log.Warn("new address of a controller was not stored", "part", "follow", "err", err)
	}
	f.rereadAddresses()

	f.mu.Lock()
	defer f.mu.Unlock()
	f.strangers = strangers
	if f.successor != successor {
		f.successor = successor
		f.located.Raise()
	}
}

// verifiedSuccessor returns the successor that the last probe found, unless this machine's trust
// log lists or revokes it by now.
func (f *follower) verifiedSuccessor() []proposer.Controller {
	f.mu.Lock()
	id := f.successor
	f.mu.Unlock()

	log := f.member.view.Now().Log
	if id.IsZero() || log.IsController(id) {
		return nil
	}
	if log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_CONTROLLER, id[:]) || log.Revoked(warrenv1.RevocationKind_REVOCATION_KIND_NODE, id[:]) {
		return nil
	}
	return []proposer.Controller{{Node: id, Addresses: f.member.addressesOf(id)}}
}

// strangerProblems warns if this machine is cut off and a stranger has a controller's address.
func (f *follower) strangerProblems() []problem.Problem {
	f.mu.Lock()
	strangers := f.strangers
	f.mu.Unlock()
	if len(strangers) == 0 || !f.isCutOff() {
		return nil
	}

	address := strangers[0].Address
	reason := fault.Of(strangers[0].Why).Message
	return []problem.Problem{{
		Code: problem.StrangerAtAddress, Severity: problem.Warning, Target: problem.Here, Args: []string{address, reason},
		Summary: "a stranger answers at the controller's address " + address + ", and was refused: " + reason,
		Hint:    "if the controllers have moved, warren join with a new link of this mesh, which keeps this machine's identity",
	}}
}

package enrol

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/invite"
	"warren/consensus/trust"
	"warren/internal/retry"
	"warren/internal/webproxy"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/peertls"
	"warren/node/statedir"
	"warren/node/view"
)

// Application is a newcomer's way through one invite. Greet begins it.
type Application struct {
	// Invite as its technician signed it, Mesh as far as a stranger may know.
	Invite invite.Invite
	Mesh   *trust.Vouched
	// AnyName lets Claim take the next free name where another machine has this.
	AnyName bool
	// Renamed is set by Claim where the name was changed for a reason that is none of this machine's.
	Renamed bool
	// Sharing is the answer of a private machine's owner to whether it may report
	// its inventory; nil where they were not asked.
	Sharing *bool

	files  statedir.Files
	via    *webproxy.Proxy
	link   invite.Link
	key    identity.NodeKey
	nonce  []byte
	ipv4   []byte // a free address
	offer  *warrenv1.Statement
	server *client.Enrol
}

// ParseLink reads an invite link as it was copied. Nonsense is invalid; a link
// that was cut, altered or replaced on its way is denied.
func ParseLink(text string) (invite.Link, error) {
	link, err := invite.ParseLink(text)
	switch {
	case err == nil:
		return link, nil
	case errors.Is(err, invite.ErrNotLink):
		return link, fault.New(fault.Invalid, "this is not an invite link").Try("the whole link that warren invite printed on the other machine, in quotes")
	case errors.Is(err, invite.ErrRewritten):
		return link, fault.New(fault.Denied, "a mail scanner replaced the invite link; it is no longer in this address").
			Because("rewritten").Try("have the link sent again, but not by mail")
	}
	return link, fault.New(fault.Denied, "the invite link is incomplete or was altered").Because("altered").
		Try("copy it again, whole and in quotes; if that does not help, ask for a new link")
}

// Claimed tells whether the machine has used the link and waits for the answer.
func Claimed(m statedir.Member, link invite.Link) bool {
	return Holds(m, link) && !m.KeepsLink()
}

// Holds tells whether the machine has claimed the link's invite, or keeps the link for later.
func Holds(m statedir.Member, link invite.Link) bool {
	return m.Pending != nil && m.Mesh == link.Mesh.String() && string(m.Pending.Invite) == string(link.ID[:])
}

// PageOf is the address of the page behind an invite link, for a machine that
// only has a browser; empty where no other machine could open it.
func PageOf(text string) (string, error) {
	link, err := ParseLink(text)
	if err != nil || strings.HasPrefix(text, "https://") {
		return text, err
	}
	for _, c := range link.Controllers {
		if at, err := netip.ParseAddrPort(c.Address); err == nil && !at.Addr().IsLoopback() {
			return link.String(c.Address), nil
		}
	}
	return "", nil
}

// Greet asks a controller of the link for the invite, and verifies the answer
// against the mesh id in the link. It waits for controllers that are busy with other
// newcomers. via is the web proxy, or nil.
func Greet(ctx context.Context, h statedir.Files, via *webproxy.Proxy, link invite.Link) (*Application, error) {
	if err := h.Dir().Create(); err != nil {
		return nil, err
	}
	if err := Unclaimed(h); err != nil {
		return nil, err
	}
	key, err := h.NodeKey()
	if errors.Is(err, fs.ErrNotExist) {
		key, err = identity.NewNodeKey() // Claim saves it, so that copies of the folder share no key until then
	}
	if err != nil {
		return nil, err
	}
	a := &Application{files: h, via: via, link: link, key: key}
	if err := a.greetAny(ctx); err != nil {
		return nil, err
	}
	return a, nil
}

// greetAny stays connected to the first controller that answers.
func (a *Application) greetAny(ctx context.Context) error {
	began := time.Now()
	patience := time.Duration(0)
	for backoff := (retry.Backoff{First: 300 * time.Millisecond, Max: 5 * time.Second}); ; {
		err := fault.New(fault.Denied, "the link names no controller").Because("altered").Try("ask for a new link")
		for node, addresses := range byNode(a.link.Controllers) {
			a.server = client.NewEnrol(a.via, a.key, node, addresses)
			failed := a.greet(ctx)
			if failed == nil {
				return nil
			}
			a.Close()
			if err = fault.Of(failed); err.Kind != fault.Unavailable {
				return failed
			}
			patience = max(patience, patienceAfter(failed))
		}
		if time.Since(began) >= patience || !backoff.Wait(ctx) {
			return err
		}
	}
}

// patienceAfter is how long a newcomer keeps trying after an error. A controller closes the
// connections that are too many for it: during the handshake, which a firewall may do too, or
// after it, while others are being admitted.
func patienceAfter(err error) time.Duration {
	switch {
	case peertls.Busy(err):
		return 2 * time.Minute
	case fault.Of(err).Reason == "broken":
		return 4 * time.Minute
	}
	return 0
}

func (a *Application) greet(ctx context.Context) error {
	r, err := a.server.Greet(ctx, &warrenv1.GreetRequest{Mesh: a.link.Mesh[:], Invite: a.link.ID[:], Format: command.Newest})
	if err != nil {
		return err
	}
	return a.judge(r)
}

func byNode(list []invite.Endpoint) map[identity.NodeID][]string {
	out := map[identity.NodeID][]string{}
	for _, e := range list {
		out[e.Node] = append(out[e.Node], e.Address)
	}
	return out
}

// judge believes nothing of the answer that does not follow from the link.
func (a *Application) judge(r *warrenv1.GreetResponse) error {
	mesh, err := trust.OpenVouchers(a.link.Mesh, r.GetVouchers())
	if err != nil {
		return fault.New(fault.Denied, "the controller's answer does not match the link: %w", err).Try("ask for a new link")
	}
	inv, err := invite.Open(r.GetInvite(), a.link.Mesh, mesh)
	if err != nil {
		return fault.New(fault.Denied, "the invite is not valid: %w", err).Try("ask for a new link")
	}
	if inv.ID != a.link.ID || !inv.Key.Equal(invite.Key(a.link.Secret).Public()) {
		return fault.New(fault.Denied, "the controller answered with a different invite").Because("altered").Try("ask for a new link")
	}
	if len(r.GetIpv4()) != 4 || !mesh.Holds([4]byte(r.GetIpv4())) {
		return fault.New(fault.Denied, "the controller did not assign an address").Try("ask for a new link")
	}
	a.offer = r.GetInvite()
	a.Mesh = mesh
	a.Invite = inv
	a.nonce = r.GetNonce()
	a.ipv4 = r.GetIpv4()
	return nil
}

// Support is the invite's level of support as a word; empty where it has none.
func (a *Application) Support() string { return invite.SupportWord(a.Invite.Support) }

// Close drops the connection to the controller.
func (a *Application) Close() {
	if a.server != nil {
		a.server.Close()
	}
}

// AsPerson puts the name of a joining technician into the facts for Claim.
func AsPerson(facts map[string]string, name string) error {
	facts[invite.FactPerson] = name
	return checkName("person's name", name, "--person NAME")
}

// Claim uses the invite for this machine under name, or under the next one that
// is free where name is kept for a machine that left. It answers with the six
// words to compare; the claim is on disk and Await finishes it.
func (a *Application) Claim(ctx context.Context, name string, facts map[string]string, uid int, now time.Time) (statedir.Member, error) {
	if err := checkName("name", name, "--name NAME"); err != nil {
		return statedir.Member{}, err
	}
	if err := a.files.SaveNodeKey(a.key); err != nil {
		return statedir.Member{}, err
	}
	const tries = 5 // others may take the free one meanwhile
	for try := 1; ; try++ {
		m, err := a.claim(ctx, name, facts, uid, now)
		if err == nil {
			return m, nil
		}
		if try < tries && worthRepeating(err) {
			a.Close()
			if err := a.greetAny(ctx); err != nil {
				return m, err
			}
			continue
		}
		said := fault.Of(err).Said
		another := said.Code == fault.NameHeld || said.Code == fault.NameTaken && a.AnyName
		if try == tries || !another || len(said.Args) != 2 || !identity.ValidName(said.Args[1]) {
			return m, err
		}
		name, a.Renamed = said.Args[1], fault.Of(err).Reason == Renamed
	}
}

// worthRepeating is true of a claim whose address another machine has taken, which a controller was
// too busy to take, or whose outcome is unknown. A claim counts once, however often it is made.
func worthRepeating(err error) bool {
	f := fault.Of(err)
	return f.Reason == addressTaken || peertls.Busy(err) || f.Kind == fault.Unavailable && slices.Contains([]string{"", "broken", "late"}, f.Reason)
}

func (a *Application) claim(ctx context.Context, name string, facts map[string]string, uid int, now time.Time) (statedir.Member, error) {
	tunnel, err := a.files.EnsureTunnel()
	if err != nil {
		return statedir.Member{}, err
	}
	wg, disco, err := tunnel.Keys()
	if err != nil {
		return statedir.Member{}, err
	}
	keys, err := identity.SignKeys(a.key, a.link.Mesh, wg, disco, tunnel.Counter, now)
	if err != nil {
		return statedir.Member{}, err
	}
	said := map[string]string{invite.FactFormat: strconv.Itoa(command.Newest)}
	maps.Copy(said, facts)
	claim := &warrenv1.Claim{
		Mesh: a.link.Mesh[:], Invite: a.link.ID[:], Name: name, Keys: keys,
		Facts: said, Nonce: a.nonce, Time: now.UnixMilli(),
	}
	var person ed25519.PrivateKey
	if a.Invite.Role == invite.RoleTechnician {
		if person, err = a.technician(uid); err != nil {
			return statedir.Member{}, err
		}
	}
	if !a.Invite.Approval {
		claim.Ipv4 = a.ipv4
	}
	statement, err := invite.SignClaim(claim, a.link.Secret, a.key, person)
	if err != nil {
		return statedir.Member{}, err
	}
	if a.Sharing != nil {
		if err := a.files.SaveSharing(*a.Sharing, now); err != nil {
			return statedir.Member{}, err
		}
	}
	if _, err := a.server.Claim(ctx, &warrenv1.ClaimRequest{Claim: statement}); err != nil {
		return statedir.Member{}, err
	}
	stored, err := proto.Marshal(statement)
	if err != nil {
		return statedir.Member{}, fmt.Errorf("encode claim: %w", err)
	}
	offer, err := proto.Marshal(a.offer)
	if err != nil {
		return statedir.Member{}, fmt.Errorf("encode invite: %w", err)
	}
	m := statedir.Member{
		Mesh: a.link.Mesh.String(), MeshName: a.Mesh.Name(), Name: name, Role: a.Invite.Role,
		Pending: &statedir.Pending{
			Invite: a.link.ID[:], Offer: offer, Claim: stored, Approval: a.Invite.Approval,
			Phrase: invite.Phrase(a.key.Public(), a.link.ID, a.link.Mesh),
		},
	}
	if a.Invite.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD && uid > 0 {
		m.OwnerUID = uid
	}
	m.Controllers = controllersOf(a.link)
	return m, a.files.SaveMember(m)
}

func controllersOf(link invite.Link) (out []statedir.Controller) {
	for _, c := range link.Controllers {
		out = append(out, statedir.Controller{Node: c.Node.String(), Address: c.Address})
	}
	return out
}

// technician reads or makes the joining person's key.
func (a *Application) technician(uid int) (ed25519.PrivateKey, error) {
	t, err := a.files.Technician()
	if errors.Is(err, fs.ErrNotExist) {
		t = statedir.Technician{Seed: make([]byte, ed25519.SeedSize), UID: uid}
		if _, err := rand.Read(t.Seed); err != nil {
			return nil, fmt.Errorf("make technician key: %w", err)
		}
		err = a.files.SaveTechnician(t)
	}
	if err != nil {
		return nil, err
	}
	if t.Sealed != nil {
		return nil, fault.New(fault.Conflict, "the state folder still has the locked key of a former technician").Try("delete technician.key and technician.key.prev there")
	}
	return ed25519.NewKeyFromSeed(t.Seed), nil
}

// Await waits until the claim in h is decided. Admitted, the folder belongs
// to the mesh when it returns; rejected, it belongs to none. It retries as
// long as ctx lives while no controller answers.
func Await(ctx context.Context, h statedir.Files, via *webproxy.Proxy) (statedir.Member, error) {
	return await(ctx, h, via, false, func(error) {})
}

// Ask is Await for who does not wait: the member is still pending where nobody
// has decided.
func Ask(ctx context.Context, h statedir.Files, via *webproxy.Proxy) (statedir.Member, error) {
	return await(ctx, h, via, true, func(error) {})
}

// await tells stalled why no controller answers, and nil once one does.
func await(ctx context.Context, h statedir.Files, via *webproxy.Proxy, now bool, stalled func(error)) (statedir.Member, error) {
	m, err := h.Member()
	if err != nil || m.Pending == nil {
		return m, err
	}
	key, err := h.NodeKey()
	if err != nil {
		return m, err
	}
	id := key.ID()
	controllers, err := parseControllers(m.Controllers)
	if err != nil {
		return m, err
	}
	meshID, err := m.MeshID()
	if err != nil {
		return m, err
	}
	cache, err := view.Open(meshID, emptied{h.View()})
	if err != nil {
		return m, err
	}
	wait := 200 * time.Millisecond
	var silence error // why nobody answered in the last round
	for {
		var failed error
		for node, addresses := range controllers {
			// After a silence the answer comes at once, so that its end is told at once.
			state, err := awaitAt(ctx, client.NewEnrol(via, key, node, addresses), cache, &warrenv1.AwaitRequest{Invite: m.Pending.Invite, Node: id[:], Now: now || silence != nil})
			switch {
			case ctx.Err() != nil:
				return m, ctx.Err()
			case fault.KindOf(err) == fault.Unavailable:
				failed = err
				continue
			case err != nil:
				return m, err
			}
			switch state {
			case warrenv1.ClaimState_CLAIM_STATE_ADMITTED:
				return admitted(h, m, id, cache.Now().Log)
			case warrenv1.ClaimState_CLAIM_STATE_PENDING, warrenv1.ClaimState_CLAIM_STATE_UNSPECIFIED:
			case warrenv1.ClaimState_CLAIM_STATE_REJECTED:
				if err := h.Leave(); err != nil {
					return m, err
				}
				return m, rejected(m.MeshName)
			}
			if now {
				return m, nil
			}
			wait = 0
		}
		silence = failed
		if wait == 0 {
			silence = nil
		}
		stalled(silence)
		if !retry.Pause(ctx, retry.Jitter(wait)) {
			return m, ctx.Err()
		}
		wait = min(max(2*wait, 200*time.Millisecond), 10*time.Second)
	}
}

// awaitAt asks one controller, and closes the connection. If the machine is admitted, cache has
// taken all parts of the View.
func awaitAt(ctx context.Context, server *client.Enrol, cache *view.Cache, req *warrenv1.AwaitRequest) (warrenv1.ClaimState, error) {
	defer server.Close()
	for {
		held, _ := cache.Verified()
		req.Entries = &held
		ask, cancel := context.WithTimeout(ctx, AwaitTime+10*time.Second)
		r, err := server.Await(ask, req)
		cancel()
		if err != nil || r.GetState() != warrenv1.ClaimState_CLAIM_STATE_ADMITTED {
			return r.GetState(), err
		}
		if _, err := cache.Merge(r.GetView()); err != nil {
			return 0, fault.New(fault.Denied, "the controller's data cannot be verified: %w", err)
		}
		if !r.GetView().GetMore() {
			return r.GetState(), nil
		}
		if now, _ := cache.Verified(); now <= held {
			return 0, fault.New(fault.Unavailable, "the controller announces more of the trust log, and sends none")
		}
	}
}

func parseControllers(list []statedir.Controller) (map[identity.NodeID][]string, error) {
	out := map[identity.NodeID][]string{}
	for _, c := range list {
		id, err := identity.ParseNodeID(c.Node)
		if err != nil {
			return nil, fault.New(fault.Invalid, "stored controller: %w", err)
		}
		out[id] = append(out[id], c.Address)
	}
	return out, nil
}

// admitted checks that the View really holds this machine's record.
func admitted(h statedir.Files, m statedir.Member, id identity.NodeID, log *trust.Log) (statedir.Member, error) {
	if log == nil {
		return m, fault.New(fault.Denied, "the controller sent no trust log")
	}
	d, ok := log.Device(id)
	if !ok {
		return m, fault.New(fault.Denied, "the controller claims that this machine was approved, but there is no signed record of it")
	}
	if err := asInvited(log, m.Pending, d); err != nil {
		return m, err
	}
	m.Name = d.Name
	m.Role = d.Role()
	m.Pending = nil
	return m, h.SaveMember(m)
}

// asInvited holds the record that was signed for this machine against what it
// was invited to be, and the log against the one the inviter knew: neither a
// controller nor an admission makes more of a machine than its owner agreed to.
func asInvited(log *trust.Log, p *statedir.Pending, d trust.Device) error {
	var offer, claim warrenv1.Statement
	if err := errors.Join(proto.Unmarshal(p.Offer, &offer), proto.Unmarshal(p.Claim, &claim)); err != nil {
		return fault.New(fault.Invalid, "stored claim: %w", err)
	}
	inv, err := invite.Read(&offer, log.Mesh())
	if err != nil {
		return fault.New(fault.Invalid, "stored invite: %w", err)
	}
	asked, err := invite.OpenClaim(&claim, inv)
	if err != nil {
		return fault.New(fault.Invalid, "stored claim: %w", err)
	}
	if !log.Contains(inv.Head, inv.HeadSequence) {
		return fault.New(fault.Denied, "the controller's data is older than the invite").Because("stale")
	}
	extra := func(role string) bool { return role != inv.Role && role != invite.RoleDevice }
	same := func(a, b []string) bool {
		a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
		return slices.Equal(a, b)
	}
	if !madeFrom(d.Name, asked.Name) || d.Ownership != inv.Ownership || d.Support != inv.Support || !slices.Contains(d.Roles, inv.Role) ||
		slices.ContainsFunc(d.Roles, extra) || !same(d.Tags, inv.Tags) || d.Site != inv.Site || d.Customer != inv.Customer {
		return fault.New(fault.Denied, "the record signed for this machine differs from the invite").
			Because("record").Try("warren leave, then talk to whoever approved it")
	}
	return nil
}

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

// Application is a machine's attempt to join a mesh with one invite. It has three steps:
//
//  1. Greet fetches the invite from a controller, so that the user can review its terms.
//  2. Claim sends the claim, which is this machine's signed request to join.
//  3. Await waits for the decision, and downloads the trust log (the mesh's signed records).
//
// Controllers are not trusted: what they send is verified against the mesh ID in the invite link.
type Application struct {
	// Invite is the invite as its technician signed it.
	Invite invite.Invite
	// Mesh is the verified part of the trust log that a non-member may see.
	Mesh *trust.Vouched
	// AnyName lets Claim take the next free name if another machine has the requested name.
	AnyName bool
	// Renamed is set by Claim if the controller assigned another name without giving a reason.
	Renamed bool
	// Sharing says whether a private machine's owner lets it report its inventory. It is nil if
	// they were not asked.
	Sharing *bool
	// Passphrase encrypts the key of a joining technician, unless it is empty.
	Passphrase string

	files        statedir.Files
	via          *webproxy.Proxy
	link         invite.Link
	key          identity.NodeKey
	nonce        []byte
	ipv4         []byte // a free overlay address, offered by the controller
	signedInvite *warrenv1.Statement
	server       *client.Enrol
}

// ParseLink parses an invite link as the user pasted it. Text that is not a link is fault.Invalid,
// and a link that was truncated, altered or replaced in transit is fault.Denied.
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

// Claimed reports whether the machine has used the link and is waiting for the decision.
func Claimed(m statedir.Member, link invite.Link) bool {
	return Holds(m, link) && !m.KeepsLink()
}

// Holds reports whether the machine has claimed the link's invite, or has stored the link for
// later.
func Holds(m statedir.Member, link invite.Link) bool {
	return m.Pending != nil && m.Mesh == link.Mesh.String() && string(m.Pending.Invite) == string(link.ID[:])
}

// PageOf returns the URL of an invite link's landing page, for a machine that only has a browser.
// It returns "" if no other machine could open the page.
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

// Greet fetches the invite from one of the link's controllers, and verifies it against the mesh ID
// in the link. It waits for controllers that are busy with other joining machines. via is the web
// proxy, or nil.
func Greet(ctx context.Context, files statedir.Files, via *webproxy.Proxy, link invite.Link) (*Application, error) {
	if err := files.Dir().Create(); err != nil {
		return nil, err
	}
	if err := Unclaimed(files); err != nil {
		return nil, err
	}

	key, err := files.NodeKey()
	if errors.Is(err, fs.ErrNotExist) {
		key, err = identity.NewNodeKey() // Claim saves it, so that copies of the folder share no key until then
	}
	if err != nil {
		return nil, err
	}

	a := &Application{files: files, via: via, link: link, key: key}
	if err := a.greetAny(ctx); err != nil {
		return nil, err
	}
	return a, nil
}

// greetAny fetches the invite from the first controller that responds, and keeps that connection.
func (a *Application) greetAny(ctx context.Context) error {
	began := time.Now()
	timeout := time.Duration(0) // one round only, unless an error shows a busy controller
	for backoff := (retry.Backoff{First: 300 * time.Millisecond, Max: 5 * time.Second}); ; {
		err := fault.New(fault.Denied, "the link names no controller").Because("altered").Try("ask for a new link")
		for node, addresses := range addressesByNode(a.link.Controllers) {
			a.server = client.NewEnrol(a.via, a.key, node, addresses)
			failed := a.fetchInvite(ctx)
			if failed == nil {
				return nil
			}
			a.Close()
			if err = fault.Of(failed); err.Kind != fault.Unavailable {
				return failed
			}
			timeout = max(timeout, retryTimeoutAfter(failed))
		}

		if time.Since(began) >= timeout || !backoff.Wait(ctx) {
			return err
		}
	}
}

// retryTimeoutAfter returns how long to keep retrying after an error. An overloaded controller
// closes excess connections, either during the handshake, which a firewall may do too, or after it,
// while other machines are being admitted.
func retryTimeoutAfter(err error) time.Duration {
	switch {
	case peertls.Busy(err):
		return 2 * time.Minute
	case fault.Of(err).Reason == "broken": // the connection broke off during a call
		return 4 * time.Minute
	}
	return 0
}

func (a *Application) fetchInvite(ctx context.Context) error {
	r, err := a.server.Greet(ctx, &warrenv1.GreetRequest{Mesh: a.link.Mesh[:], Invite: a.link.ID[:], Format: command.Newest})
	if err != nil {
		return err
	}
	return a.verifyGreeting(r)
}

func addressesByNode(list []invite.Endpoint) map[identity.NodeID][]string {
	out := map[identity.NodeID][]string{}
	for _, e := range list {
		out[e.Node] = append(out[e.Node], e.Address)
	}
	return out
}

// verifyGreeting verifies a controller's response against the link, and stores its contents in a.
func (a *Application) verifyGreeting(r *warrenv1.GreetResponse) error {
	// The vouchers are the log's entries that lead from the mesh's founder to the inviter's key.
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
	if len(r.GetIpv4()) != 4 || !mesh.Holds([4]byte(r.GetIpv4())) { // it must be in the mesh's range
		return fault.New(fault.Denied, "the controller did not assign an address").Try("ask for a new link")
	}

	a.signedInvite = r.GetInvite()
	a.Mesh = mesh
	a.Invite = inv
	a.nonce = r.GetNonce()
	a.ipv4 = r.GetIpv4()
	return nil
}

// Support returns the name of the invite's support level, or "" if it has none.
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
	return CheckPerson(name)
}

// Claim uses the invite to ask for admission under name. If name is reserved for a machine that
// left, it takes the next free name. facts describe the machine to the approver, and uid is the
// local user who is joining. The result has six words, which that user and the approver compare.
// The claim is stored on disk, and Await finishes it.
func (a *Application) Claim(ctx context.Context, name string, facts map[string]string, uid int, now time.Time) (statedir.Member, error) {
	if err := checkName("name", name, "--name NAME"); err != nil {
		return statedir.Member{}, err
	}
	if err := a.files.SaveNodeKey(a.key); err != nil {
		return statedir.Member{}, err
	}

	const tries = 5 // other machines may take the free name meanwhile
	for try := 1; ; try++ {
		m, err := a.submitClaim(ctx, name, facts, uid, now)
		if err == nil {
			return m, nil
		}
		if try < tries && isRetryable(err) {
			a.Close()
			if err := a.greetAny(ctx); err != nil {
				return m, err
			}
			continue
		}

		freeName, ok := a.offeredName(err)
		if try == tries || !ok {
			return m, err
		}
		name = freeName
		a.Renamed = fault.Of(err).Reason == Renamed
	}
}

// offeredName returns the free name that a controller's refusal offers, if Claim may take it.
func (a *Application) offeredName(refusal error) (name string, ok bool) {
	message := fault.Of(refusal).Said // a code, with the arguments: requested name, free name
	mayRename := message.Code == fault.NameHeld || (message.Code == fault.NameTaken && a.AnyName)
	if !mayRename || len(message.Args) != 2 || !identity.ValidName(message.Args[1]) {
		return "", false
	}
	return message.Args[1], true
}

// isRetryable reports whether a claim failed because another machine took its address or the
// controller was busy, or whether its outcome is unknown. A claim counts once, however often it is
// made.
func isRetryable(err error) bool {
	f := fault.Of(err)
	isTransient := f.Kind == fault.Unavailable && slices.Contains([]string{"", "broken", "late"}, f.Reason)
	return f.Reason == addressTaken || peertls.Busy(err) || isTransient
}

// submitClaim signs and sends one claim, and stores it as the pending membership.
func (a *Application) submitClaim(ctx context.Context, name string, facts map[string]string, uid int, now time.Time) (statedir.Member, error) {
	// Sign the tunnel's public keys, which travel in the claim.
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

	allFacts := map[string]string{invite.FactFormat: strconv.Itoa(command.Newest)}
	maps.Copy(allFacts, facts)
	claim := &warrenv1.Claim{
		Mesh: a.link.Mesh[:], Invite: a.link.ID[:], Name: name, Keys: keys,
		Facts: allFacts, Nonce: a.nonce, Time: now.UnixMilli(),
	}
	var technicianKey ed25519.PrivateKey
	if a.Invite.Role == invite.RoleTechnician {
		if technicianKey, err = a.ensureTechnicianKey(uid); err != nil {
			return statedir.Member{}, err
		}
	}
	if !a.Invite.Approval { // otherwise the approver assigns the address
		claim.Ipv4 = a.ipv4
	}
	statement, err := invite.SignClaim(claim, a.link.Secret, a.key, technicianKey)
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
	// The key is encrypted only now, because a claim that has failed is signed again.
	if technicianKey != nil && a.Passphrase != "" {
		stored, err := protectKey(technicianKey, uid, a.Passphrase, nil)
		if err == nil {
			err = a.files.ReplaceTechnician(stored)
		}
		if err != nil {
			return statedir.Member{}, err
		}
	}

	// Keep the claim and the invite, to check later that the admission matches them.
	encodedClaim, err := proto.Marshal(statement)
	if err != nil {
		return statedir.Member{}, fmt.Errorf("encode claim: %w", err)
	}
	encodedInvite, err := proto.Marshal(a.signedInvite)
	if err != nil {
		return statedir.Member{}, fmt.Errorf("encode invite: %w", err)
	}

	m := statedir.Member{
		Mesh: a.link.Mesh.String(), MeshName: a.Mesh.Name(), Name: name, Role: a.Invite.Role,
		Pending: &statedir.Pending{
			Invite: a.link.ID[:], Offer: encodedInvite, Claim: encodedClaim, Approval: a.Invite.Approval,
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

// ensureTechnicianKey reads the joining technician's key, or creates it.
func (a *Application) ensureTechnicianKey(uid int) (ed25519.PrivateKey, error) {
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

// Values of awaitDecision's parameter noWait.
const (
	untilDecided  = false
	evenIfPending = true
)

// Await waits until the stored claim is decided. When it returns, the state directory belongs to
// the mesh if the machine was admitted, and to no mesh if it was rejected. While no controller
// responds, it retries until ctx ends.
func Await(ctx context.Context, files statedir.Files, via *webproxy.Proxy) (statedir.Member, error) {
	return awaitDecision(ctx, files, via, untilDecided, func(error) {})
}

// Ask fetches the decision on the stored claim and applies it. If there is none yet, it does not
// wait, and the returned member is still pending. While no controller responds, it retries.
func Ask(ctx context.Context, files statedir.Files, via *webproxy.Proxy) (statedir.Member, error) {
	return awaitDecision(ctx, files, via, evenIfPending, func(error) {})
}

// awaitDecision polls the controllers for the decision on the stored claim. After each round it
// calls reportOutage with the reason why no controller responded, or with nil if one did.
func awaitDecision(ctx context.Context, files statedir.Files, via *webproxy.Proxy, noWait bool, reportOutage func(error)) (statedir.Member, error) {
	member, err := files.Member()
	if err != nil || member.Pending == nil {
		return member, err
	}

	key, err := files.NodeKey()
	if err != nil {
		return member, err
	}
	id := key.ID()
	controllers, err := parseControllers(member.Controllers)
	if err != nil {
		return member, err
	}
	meshID, err := member.MeshID()
	if err != nil {
		return member, err
	}
	cache, err := view.Open(meshID, emptyViewFile{files.View()})
	if err != nil {
		return member, err
	}

	pause := 200 * time.Millisecond
	var outageErr error // why no controller responded in the last round
	for {
		var failed error
		anyResponded := false
		for node, addresses := range controllers {
			// After an outage, ask for an immediate response, so that its end is reported at once.
			state, err := awaitAt(ctx, client.NewEnrol(via, key, node, addresses), cache, &warrenv1.AwaitRequest{Invite: member.Pending.Invite, Node: id[:], Now: noWait || outageErr != nil})
			switch {
			case ctx.Err() != nil:
				return member, ctx.Err()
			case fault.KindOf(err) == fault.Unavailable:
				failed = err
				continue
			case err != nil:
				return member, err
			}

			switch state {
			case warrenv1.ClaimState_CLAIM_STATE_ADMITTED:
				return completeAdmission(files, member, id, cache.Now().Log)
			case warrenv1.ClaimState_CLAIM_STATE_PENDING, warrenv1.ClaimState_CLAIM_STATE_UNSPECIFIED:
				// Not decided yet.
			case warrenv1.ClaimState_CLAIM_STATE_REJECTED:
				if err := files.Leave(); err != nil {
					return member, err
				}
				return member, rejectedError(member.MeshName)
			}
			if noWait {
				return member, nil
			}
			anyResponded = true
		}

		outageErr = failed
		if anyResponded {
			outageErr = nil
			pause = 0 // a controller holds each request open, so no pause is needed
		}
		reportOutage(outageErr)

		if !retry.Pause(ctx, retry.Jitter(pause)) {
			return member, ctx.Err()
		}
		pause = min(max(2*pause, 200*time.Millisecond), 10*time.Second)
	}
}

// awaitAt asks one controller for the decision, and closes the connection. If the machine is
// admitted, it downloads the trust log and the policy into cache, part by part.
func awaitAt(ctx context.Context, server *client.Enrol, cache *view.Cache, req *warrenv1.AwaitRequest) (warrenv1.ClaimState, error) {
	defer server.Close()
	for {
		verified, _ := cache.Verified()
		req.Entries = &verified
		callCtx, cancel := context.WithTimeout(ctx, AwaitTime+10*time.Second)
		r, err := server.Await(callCtx, req)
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
		if verifiedAfter, _ := cache.Verified(); verifiedAfter <= verified {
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

// completeAdmission checks that the trust log really has this machine's record, and stores the
// membership.
func completeAdmission(files statedir.Files, m statedir.Member, id identity.NodeID, log *trust.Log) (statedir.Member, error) {
	if log == nil {
		return m, fault.New(fault.Denied, "the controller sent no trust log")
	}
	d, ok := log.Device(id)
	if !ok {
		return m, fault.New(fault.Denied, "the controller claims that this machine was approved, but there is no signed record of it")
	}
	if err := checkMatchesInvite(log, m.Pending, d); err != nil {
		return m, err
	}

	m.Name = d.Name
	m.Role = d.Role()
	m.Pending = nil
	return m, files.SaveMember(m)
}

// checkMatchesInvite compares the record that was signed for this machine with the invite, and
// checks that log includes the log that the inviter knew. Neither a controller nor an approver can
// thus admit a machine on other terms than its owner agreed to.
func checkMatchesInvite(log *trust.Log, p *statedir.Pending, d trust.Device) error {
	var signedInvite, claim warrenv1.Statement
	if err := errors.Join(proto.Unmarshal(p.Offer, &signedInvite), proto.Unmarshal(p.Claim, &claim)); err != nil {
		return fault.New(fault.Invalid, "stored claim: %w", err)
	}
	inv, err := invite.Read(&signedInvite, log.Mesh())
	if err != nil {
		return fault.New(fault.Invalid, "stored invite: %w", err)
	}
	request, err := invite.OpenClaim(&claim, inv)
	if err != nil {
		return fault.New(fault.Invalid, "stored claim: %w", err)
	}

	if !log.Contains(inv.Head, inv.HeadSequence) {
		return fault.New(fault.Denied, "the controller's data is older than the invite").Because("stale")
	}

	isExtraRole := func(role string) bool { return role != inv.Role && role != invite.RoleDevice }
	sameElements := func(a, b []string) bool {
		a, b = slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))
		return slices.Equal(a, b)
	}

	sameRoles := slices.Contains(d.Roles, inv.Role) && !slices.ContainsFunc(d.Roles, isExtraRole)
	sameTerms := d.Ownership == inv.Ownership && d.Support == inv.Support && sameRoles
	sameGroups := sameElements(d.Tags, inv.Tags) && d.Site == inv.Site && d.Customer == inv.Customer
	if !isDerivedName(d.Name, request.Name) || !sameTerms || !sameGroups {
		return fault.New(fault.Denied, "the record signed for this machine differs from the invite").
			Because("record").Try("warren leave, then talk to whoever approved it")
	}
	return nil
}

package enrol

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/invite"
	"warren/internal/retry"
	"warren/internal/webproxy"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/statedir"
)

// A machine may be given an invite link while it cannot reach any controller. It then stores the
// link, and its node joins later with nobody present: it fetches the invite (Greet), sends its
// signed join request (Claim), and waits for the decision.

// The longest pauses between two attempts to join with a stored invite link: while no controller
// responds, and while the controllers refuse the link.
const (
	offlinePause = 30 * time.Second
	refusedPause = 15 * time.Minute
)

// Keep stores an invite link for which no controller has responded, so that Finish can join with it
// later. Until then the mesh's name is a prefix of its ID. facts describe the machine, and go into
// the join request.
func Keep(files statedir.Files, link invite.Link, name string, facts map[string]string) (statedir.Member, error) {
	if err := checkName("name", name, "--name NAME"); err != nil {
		return statedir.Member{}, err
	}

	member := statedir.Member{
		Mesh: link.Mesh.String(), MeshName: link.Mesh.String()[:8], Name: name, Role: invite.RoleDevice, Controllers: controllersOf(link),
		Pending: &statedir.Pending{Invite: link.ID[:], Link: link.String(""), Facts: facts},
	}
	return member, files.SaveMember(member)
}

// Unattended reports whether the invite needs no consent from a person at the machine, because it
// is for a managed device or gateway.
func (a *Application) Unattended() bool {
	inv := a.Invite
	return inv.Ownership == warrenv1.Ownership_OWNERSHIP_MANAGED && (inv.Role == invite.RoleDevice || inv.Role == invite.RoleGateway)
}

// Finish completes a join in a running node. If Keep has stored a link, it first claims that
// invite, retrying until ctx ends. It then waits for the decision. progress is called with a nil
// error for each new state of the membership, and with the error of each failed attempt.
func Finish(ctx context.Context, files statedir.Files, via *webproxy.Proxy, progress func(statedir.Member, error)) (statedir.Member, error) {
	member, err := files.Member()
	if err != nil {
		return member, err
	}

	for backoff := (retry.Backoff{First: time.Second}); member.KeepsLink(); {
		claimed, err := claimStoredLink(ctx, files, via, member)
		if err == nil {
			member = claimed
			progress(member, nil)
			break
		}

		backoff.Max = refusedPause
		if fault.KindOf(err) == fault.Unavailable {
			backoff.Max = offlinePause
		}
		if ctx.Err() == nil {
			progress(member, err)
		}
		if !backoff.Wait(ctx) {
			return member, ctx.Err()
		}
	}

	return awaitDecision(ctx, files, via, untilDecided, func(err error) { progress(member, err) })
}

// claimStoredLink makes one attempt to join with the link that Keep has stored.
func claimStoredLink(ctx context.Context, files statedir.Files, via *webproxy.Proxy, member statedir.Member) (statedir.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	link, err := ParseLink(member.Pending.Link)
	if err != nil {
		return member, err
	}

	application, err := Greet(ctx, files, via, link)
	if application != nil {
		defer application.Close()
	}
	if err != nil {
		return member, err
	}

	if !application.Unattended() {
		return member, fault.New(fault.Denied, "the link is not for a managed device or gateway, so somebody has to agree to its terms")
	}
	if err := platform.MayBe(application.Invite.Role); err != nil { // the operating system must support the role
		return member, err
	}

	application.AnyName = true // nobody is there to choose another name
	const rootUID = 0
	return application.Claim(ctx, member.Name, member.Pending.Facts, rootUID, time.Now())
}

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

// The longest pauses between two attempts to join with a stored invite link: while no controller
// responds, and while the controllers refuse the link.
const (
	offlinePause = 30 * time.Second
	refusedPause = 15 * time.Minute
)

// Keep stores an invite link for which no controller has responded, so that Finish can join with it
// later. Until then the mesh's name is a prefix of its ID.
func Keep(files statedir.Files, link invite.Link, name string, facts map[string]string) (statedir.Member, error) {
	if err := checkName("name", name, "--name NAME"); err != nil {
		return statedir.Member{}, err
	}

	m := statedir.Member{
		Mesh: link.Mesh.String(), MeshName: link.Mesh.String()[:8], Name: name, Role: invite.RoleDevice, Controllers: controllersOf(link),
		Pending: &statedir.Pending{Invite: link.ID[:], Link: link.String(""), Facts: facts},
	}
	return m, files.SaveMember(m)
}

// Unattended reports whether the invite needs no consent from a person at the machine, because it
// is for a managed device or gateway.
func (a *Application) Unattended() bool {
	inv := a.Invite
	return inv.Ownership == warrenv1.Ownership_OWNERSHIP_MANAGED && (inv.Role == invite.RoleDevice || inv.Role == invite.RoleGateway)
}

// Finish completes a join in a running node. If Keep has stored a link, it first claims that
// invite, retrying until ctx ends. It then waits for approval like Await. progress is called with a
// nil error for each new state of the membership, and with the error of each failed attempt.
func Finish(ctx context.Context, files statedir.Files, via *webproxy.Proxy, progress func(statedir.Member, error)) (statedir.Member, error) {
	m, err := files.Member()
	if err != nil {
		return m, err
	}

	for backoff := (retry.Backoff{First: time.Second}); m.KeepsLink(); {
		claimed, err := claimStoredLink(ctx, files, via, m)
		if err == nil {
			m = claimed
			progress(m, nil)
			break
		}

		backoff.Max = refusedPause
		if fault.KindOf(err) == fault.Unavailable {
			backoff.Max = offlinePause
		}
		if ctx.Err() == nil {
			progress(m, err)
		}
		if !backoff.Wait(ctx) {
			return m, ctx.Err()
		}
	}

	return awaitDecision(ctx, files, via, false, func(err error) { progress(m, err) })
}

// claimStoredLink makes one attempt to join with the link that Keep has stored.
func claimStoredLink(ctx context.Context, files statedir.Files, via *webproxy.Proxy, m statedir.Member) (statedir.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	link, err := ParseLink(m.Pending.Link)
	if err != nil {
		return m, err
	}

	a, err := Greet(ctx, files, via, link)
	if a != nil {
		defer a.Close()
	}
	if err != nil {
		return m, err
	}

	if !a.Unattended() {
		return m, fault.New(fault.Denied, "the link is not for a managed device or gateway, so somebody has to agree to its terms")
	}
	if err := platform.MayBe(a.Invite.Role); err != nil {
		return m, err
	}

	a.AnyName = true // nobody is there to choose another name
	return a.Claim(ctx, m.Name, m.Pending.Facts, 0, time.Now())
}

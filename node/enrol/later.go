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

// The longest pauses between two attempts with a link that is kept: while no controller answers,
// and while they refuse it.
const (
	offlinePause = 30 * time.Second
	refusedPause = 15 * time.Minute
)

// Keep stores a link that no controller has answered for, so that Finish uses it. Until then the
// mesh is called by the beginning of its ID.
func Keep(h statedir.Files, link invite.Link, name string, facts map[string]string) (statedir.Member, error) {
	if err := checkName("name", name, "--name NAME"); err != nil {
		return statedir.Member{}, err
	}
	m := statedir.Member{
		Mesh: link.Mesh.String(), MeshName: link.Mesh.String()[:8], Name: name, Role: invite.RoleDevice, Controllers: controllersOf(link),
		Pending: &statedir.Pending{Invite: link.ID[:], Link: link.String(""), Facts: facts},
	}
	return m, h.SaveMember(m)
}

// Unattended tells that the invite asks nothing of a person at the machine: it is for a managed
// device or gateway.
func (a *Application) Unattended() bool {
	inv := a.Invite
	return inv.Ownership == warrenv1.Ownership_OWNERSHIP_MANAGED && (inv.Role == invite.RoleDevice || inv.Role == invite.RoleGateway)
}

// Finish is Await for a node. It first uses a link that Keep has stored, and does not give up on
// that. progress is told each new membership with nil, and each failed attempt with its error.
func Finish(ctx context.Context, h statedir.Files, via *webproxy.Proxy, progress func(statedir.Member, error)) (statedir.Member, error) {
	m, err := h.Member()
	if err != nil {
		return m, err
	}
	for backoff := (retry.Backoff{First: time.Second}); m.KeepsLink(); {
		claimed, err := claimKept(ctx, h, via, m)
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
	return await(ctx, h, via, false, func(err error) { progress(m, err) })
}

func claimKept(ctx context.Context, h statedir.Files, via *webproxy.Proxy, m statedir.Member) (statedir.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	link, err := ParseLink(m.Pending.Link)
	if err != nil {
		return m, err
	}
	a, err := Greet(ctx, h, via, link)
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
	a.AnyName = true // nobody is there to choose another
	return a.Claim(ctx, m.Name, m.Pending.Facts, 0, time.Now())
}

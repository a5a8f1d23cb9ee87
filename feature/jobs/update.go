package jobs

import (
	"context"
	"errors"
	"slices"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/fleet/job/runner"
	"warren/fleet/patch"
	"warren/fleet/update"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/platform/service"
)

// permitUpdate refuses an update that is not meant for this machine. Unlike a failure, a refusal
// does not stop the roll-out.
func permitUpdate(a *jobv1.Action) error {
	if a.GetName() != update.Name {
		return nil
	}
	if r := update.Admit(context.Background(), a); r != nil {
		return &runner.Refusal{Reason: r.Reason, Hint: r.Hint}
	}
	return nil
}

// checkOutdatedUpdateFirst refuses to update other machines while a member is older than the
// previous release, since that would leave the member even further behind.
func (d *jobDraft) checkOutdatedUpdateFirst() error {
	action, machine := d.Work.GetAction(), d.jobs.machine
	if action.GetName() != update.Name || action.GetOptions()[update.DowngradeOption] != "" {
		return nil
	}

	outdated := machine.View.ShownOlderThan(command.Previous, machine.ID)
	isUpToDate := func(t jobTarget) bool { return !slices.Contains(outdated, t.Name) }
	if len(outdated) == 0 || !slices.ContainsFunc(d.matches, isUpToDate) {
		return nil
	}
	return fault.New(fault.Unavailable, "other machines can be updated once every machine has warren %s or later, but %s", command.PreviousRelease, fault.RunOlder(outdated)).
		Because("early").Try("warren update %s -- FILE, with the package of %s; or warren revoke %[1]s", outdated[0], command.PreviousRelease).Says(fault.MembersOutdated)
}

// updatedNode implements update.Node. An update runs in a process of its own, and reaches the node
// through the local API.
type updatedNode struct {
	jobv1connect.PackageServiceClient
	node warrenv1connect.NodeServiceClient
	dir  platform.Dir
}

func nodeToUpdate(stateDir string) update.Node {
	d := platform.Dir(stateDir)
	if d == "" {
		d = platform.SystemDir()
	}
	c := client.NewLocal(d)
	return updatedNode{c.Packages, c.Node, d}
}

func (n updatedNode) Health(ctx context.Context) (update.Health, error) {
	s, err := n.node.Status(ctx, &warrenv1.StatusRequest{})
	if err == nil && !s.GetReady() {
		err = errors.New("it is not ready")
	}
	return update.Health{
		Peer:           s.GetPeersOnline() > 0,
		Controller:     slices.ContainsFunc(s.GetControllers(), (*warrenv1.Controller).GetReachable),
		Leader:         s.GetNode().GetRole() == trust.RoleController && s.GetLeader() != "",
		RequiredFormat: s.GetNeedsFormat(),
	}, err
}

func (n updatedNode) Logs() (log, crashes string) {
	return service.LogFile(n.dir), service.CrashFile(n.dir)
}

// RemoveFiles deletes the files that built-in actions keep outside the state folder.
func RemoveFiles(ctx context.Context) error {
	return errors.Join(update.Remove(ctx), patch.RemoveJournal())
}

package plan

import (
	"fmt"
	"slices"
	"time"

	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/problem"
)

// expiryNotice is how long before its membership expires a machine begins to warn about it.
const expiryNotice = trust.ExpiryNotice

// addProblems adds warnings about this machine's clock, membership and policy, and about the mesh's
// admins, to the plan.
func (b *builder) addProblems() {
	b.checkClock()
	b.checkMembershipPeriod()
	if _, revision := b.view.Log.Policy(); revision > 0 && b.view.Policy == nil {
		b.addProblem(problem.Problem{
			Code: problem.NoPolicy, Severity: problem.Critical, Target: problem.Here, Args: []string{fmt.Sprint(revision)},
			Summary: fmt.Sprintf("policy revision %d has not reached this machine yet; until then nothing is allowed", revision),
			Hint:    "warren doctor, to see whether a controller answers",
		})
	}
	b.checkAdminCount()
}

// checkClock warns if the local clock is well before the newest signed time in the trust log.
func (b *builder) checkClock() {
	if !b.dir.Clock.Behind() {
		return
	}

	signed := b.dir.Clock.Signed.UTC().Format("2006-01-02 15:04 UTC")
	b.addProblem(problem.Problem{
		Code: problem.ClockBehind, Severity: problem.Critical, Target: problem.Here, Args: []string{signed},
		Summary: fmt.Sprintf("this machine's clock is before the newest entry of its trust log, of %s, so it refuses all access that has an end", signed),
		Hint:    problem.ClockBehindHint,
	})
}

// checkMembershipPeriod warns if this machine's membership has not begun, expires soon or has
// expired. A machine normally renews its membership through a controller, and the mesh accepts it
// for policy.Grace beyond both ends of the period.
func (b *builder) checkMembershipPeriod() {
	end := b.self.NotAfter
	isFixedTerm := b.self.Final // it is meant to end, and cannot be renewed
	if end.IsZero() || isFixedTerm || b.view.Log.IsController(b.self.ID) {
		return
	}

	day := func(t time.Time) string { return t.UTC().Format("2006-01-02") }
	begin := b.self.NotBefore
	now := b.view.Now
	graceEnd := end.Add(policy.Grace)

	switch {
	case now.Before(begin.Add(-policy.Grace)):
		b.addProblem(problem.Problem{
			Code: problem.RecordTooEarly, Severity: problem.Critical, Target: problem.Here, Args: []string{day(begin)},
			Summary: fmt.Sprintf("this machine's membership only begins on %s, so its clock must be behind", day(begin)),
			Hint:    "timedatectl set-ntp true",
		})
	case !now.Before(graceEnd):
		b.addProblem(problem.Problem{
			Code: problem.RecordEnded, Severity: problem.Critical, Target: problem.Here, Since: graceEnd, Args: []string{day(end)},
			Summary: fmt.Sprintf("this machine's membership expired on %s; it can only reach controllers", day(end)),
			Hint:    problem.RenewHint(b.self.Name),
		})
	case !now.Before(end.Add(-expiryNotice)):
		b.addProblem(problem.Problem{
			Code: problem.RecordEnds, Severity: problem.Warning, Target: problem.Here, Since: end.Add(-expiryNotice), Args: []string{day(end), day(graceEnd)},
			Summary: fmt.Sprintf("this machine's membership expires on %s, and on %s the mesh drops it", day(end), day(graceEnd)),
			Hint:    "warren doctor; the node renews its membership as soon as it reaches a controller",
		})
	default:
		b.replanBy(end.Add(-expiryNotice))
	}
}

// replanBy makes sure that the plan is recomputed no later than t.
func (b *builder) replanBy(t time.Time) {
	if b.plan.Until.IsZero() || t.Before(b.plan.Until) {
		b.plan.Until = t
	}
}

// checkAdminCount warns if the mesh has fewer than two admins. It does so only on controllers and
// technicians' machines, whose users can act on it.
func (b *builder) checkAdminCount() {
	admins := slices.DeleteFunc(slices.Clone(b.dir.Technicians), func(t policy.Technician) bool { return !t.Admin })
	worksHere := func(t policy.Technician) bool { return t.Node == b.self.ID }
	concerned := b.view.Log.IsController(b.self.ID) || slices.ContainsFunc(b.dir.Technicians, worksHere)
	if !concerned || len(admins) > 1 {
		return
	}

	const inviteHint = "warren invite --role technician --admin"
	if len(admins) == 0 {
		b.addProblem(problem.Problem{
			Code: problem.NoAdmin, Severity: problem.Critical,
			Summary: "the mesh has no admin, so nobody can change it", Hint: problem.AppointAdmin,
		})
		return
	}

	onlyAdmin := admins[0]
	if b.view.Log.IsController(onlyAdmin.Node) {
		controller := deviceName(b.view.Log, onlyAdmin.Node)
		b.addProblem(problem.Problem{
			Code: problem.AdminOnController, Severity: problem.Info, Args: []string{onlyAdmin.Name, controller},
			Summary: fmt.Sprintf("the key of %s, the only admin, is stored on controller %s", onlyAdmin.Name, controller),
			Hint:    inviteHint + ", and use the link on another machine",
		})
		return
	}

	b.addProblem(problem.Problem{
		Code: problem.OneAdmin, Severity: problem.Info, Args: []string{onlyAdmin.Name},
		Summary: fmt.Sprintf("%s is the only admin; if that key is lost, only the recovery key can appoint another", onlyAdmin.Name),
		Hint:    inviteHint,
	})
}

func deviceName(log *trust.Log, id identity.NodeID) string {
	d, _ := log.Device(id)
	return d.Name
}

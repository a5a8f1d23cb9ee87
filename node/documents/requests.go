package documents

import (
	"slices"
	"sync"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/consensus/policy"
	"warren/fleet"
	"warren/mesh/identity"
	"warren/node/fault"
)

// A request proposes a job. Its author, admins, and the people who could approve it may read and decide it.

// requestReader decides which requests one technician may read.
type requestReader struct {
	service Service
	scope   fleet.Scope
	set     document.Set
	rules   func() *policy.Compiled
}

func (s Service) newRequestReader(scope fleet.Scope, set document.Set) requestReader {
	return requestReader{s, scope, set, sync.OnceValue(func() *policy.Compiled {
		now := s.View.Now()
		members, _ := now.Policy.Members(now.Log, time.Now())
		return policy.Compile(now.Policy, members)
	})}
}

// sees reports whether the technician may read the request of a name, and its decision.
func (r requestReader) sees(name string) bool {
	history := r.set.History(document.Request, name)
	if len(history) == 0 || r.scope.Admin || r.scope.Name == "" {
		return true
	}

	request := history[0]
	if !r.scope.HasCustomer(request.Customer) {
		return false
	}
	if author, _ := r.service.View.Now().Log.Technician(request.Signer()); author.Name == r.scope.Name && !author.Revoked {
		return true
	}

	proposed, err := document.ReadRequest(request.Body)
	return err == nil && !slices.ContainsFunc(proposed.GetTargets(), func(t *jobv1.ProposedTarget) bool {
		return !r.mayRun(t.GetId(), proposed.GetSpec().GetUser())
	})
}

// mayRun reports whether the technician may run jobs on a target. For a device without an agent any verb
// counts here, and the approval itself needs "run".
func (r requestReader) mayRun(target, user string) bool {
	id, err := identity.ParseNodeID(target)
	if err != nil {
		return r.scope.Operates(target)
	}
	return r.rules().Verb(r.scope.Name, id, policy.Run, user).Allowed
}

// CheckRequestChange refuses a request for a customer whom the named technician is not shown, and a
// decision on a request that they may not read. It allows every other kind.
func (s Service) CheckRequestChange(technician, kind, name, customer string) error {
	if kind != document.Request && kind != document.RequestDecision {
		return nil
	}

	scope := s.Roster().ScopeOf(technician)
	if !scope.HasCustomer(customer) || !s.newRequestReader(scope, s.Keeper.Set()).sees(name) {
		return fault.New(fault.Denied, "%s may neither make nor decide this request", technician).Try("warren pending --requests").Says(fault.NotGranted)
	}
	return nil
}

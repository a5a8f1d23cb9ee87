package loans

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature/register/book"
	"warren/fleet/job/action"
	"warren/internal/rpc"
	"warren/node/fault"
)

// fakeMesh answers for jobs and revocations, and notes them in their order.
type fakeMesh struct {
	jobv1connect.UnimplementedRunServiceHandler
	warrenv1connect.UnimplementedNodeServiceHandler
	fakeJobs
	calls  []string
	denied error
}

type fakeJobs struct {
	jobv1connect.UnimplementedJobServiceHandler
	answer func() (jobv1.JobState, *jobv1.Result)
}

func (m *fakeMesh) Run(_ context.Context, req *jobv1.RunRequest, out jobv1connect.RunServiceRunServerStream) error {
	m.calls = append(m.calls, "run lock="+req.GetSpec().GetWork().GetAction().GetOptions()["lock"])
	return out.Send(&jobv1.RunEvent{Job: &jobv1.Job{Id: "1234"}})
}

func (m *fakeMesh) Revoke(ctx context.Context, req *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error) {
	if !req.GetDryRun() && ctx.Err() == nil {
		m.calls = append(m.calls, "revoke")
	}
	return &warrenv1.RevokeResponse{}, m.denied
}

func (j *fakeJobs) Get(context.Context, *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error) {
	state, r := j.answer()
	return &jobv1.GetJobResponse{Job: &jobv1.Job{State: state}, Results: []*jobv1.Result{r}}, nil
}

// lentOut is a firm whose laptop lt-1 has joined as the device of the request.
func lentOut(t *testing.T) (*firm, *fakeMesh, *registerv1.LostRequest) {
	f := newFirm(t)
	m := &fakeMesh{}
	options := fault.Conversion()
	f.api.Handle(rpc.Service(jobv1connect.RegisterRunServiceHandler).Handler(m, options))
	f.api.Handle(rpc.Service(jobv1connect.RegisterJobServiceHandler).Handler(&m.fakeJobs, options))
	f.api.Handle(rpc.Service(warrenv1connect.RegisterNodeServiceHandler).Handler(m, options))
	f.person("", "Zofia")
	f.laptop("", "lt-1")
	d := f.join("travel", "", f.steps("Zofia", "request", "approve", "ship"))
	return f, m, &registerv1.LostRequest{Name: "lt-1", Device: d.GetDevice(), Erase: []string{"/home/a", "/home/b"}}
}

func (f *firm) outcomes(ctx context.Context, req *registerv1.LostRequest) string {
	f.t.Helper()
	r, err := f.Lost(ctx, req)
	if err != nil {
		f.t.Fatal(err)
	}
	var all []string
	for _, s := range r.GetSteps() {
		all = append(all, strings.Join(strings.Fields(s.GetWhat()+" "+s.GetSubject()+" "+s.GetOutcome()), " "))
	}
	return strings.Join(all, "; ")
}

func TestLostSaysWhatTheMachineHasDone(t *testing.T) {
	f, m, req := lentOut(t)
	m.answer = func() (jobv1.JobState, *jobv1.Result) {
		return jobv1.JobState_JOB_STATE_FAILED, &jobv1.Result{State: jobv1.State_STATE_FAILED, Exit: new(int32(1)), Changes: []*jobv1.Change{
			{Kind: action.Account, Subject: "zofia"}, {Kind: action.Locked, Subject: action.Accounts}, {Kind: action.Erased, Subject: "/home/b"},
		}}
	}
	equal(t, f.outcomes(f.Ctx, req), "lock zofia done; erase /home/a not done; erase /home/b done; revoke done; mark done")
	equal(t, m.calls, []string{"run lock=true", "revoke"})
	for loan := range f.Book().Rows(book.Loans) {
		equal(t, []string{loan.Get("state"), f.Book().FirstLinked(loan, "component").Get("state")}, []string{stateLost, stateLost})
		equal(t, loan.Date(loanReceived) != 0, true)
	}
}

func TestLostRevokesWhenTheCallerStopsWaiting(t *testing.T) {
	f, m, req := lentOut(t)
	ctx, cancel := context.WithCancel(f.Ctx)
	defer cancel()
	m.answer = func() (jobv1.JobState, *jobv1.Result) {
		cancel()
		return jobv1.JobState_JOB_STATE_RUNNING, &jobv1.Result{State: jobv1.State_STATE_RUNNING}
	}
	equal(t, f.outcomes(ctx, req), "lock unknown; erase /home/a unknown; erase /home/b unknown; revoke done; mark done")
	equal(t, m.calls, []string{"run lock=true", "revoke"})
}

func TestLostRevokesWhereNothingCanBeWritten(t *testing.T) {
	f, m, req := lentOut(t)
	m.answer = func() (jobv1.JobState, *jobv1.Result) {
		return jobv1.JobState_JOB_STATE_FAILED, &jobv1.Result{State: jobv1.State_STATE_OFFLINE}
	}
	f.Order = func(proto.Message) (uint64, error) { return 0, fault.New(fault.Conflict, "refused") }
	req.Erase = nil
	equal(t, f.outcomes(f.Ctx, req), "lock not done; revoke done; mark not done")

	// Once it is revoked, its name still leads to its component.
	d, _ := f.Log().DeviceByName("travel")
	f.RevokeNode(d)
	f.Order = f.ApplyCommand
	f.Devices = nil
	req.Name = "travel"
	equal(t, f.outcomes(f.Ctx, req), "lock not done; revoke done; mark done")
	equal(t, m.calls, []string{"run lock=true", "revoke"})
	c, _ := f.Book().Find(book.Scope{}, book.Components, "lt-1")
	equal(t, c.Get("state"), stateLost)
}

func TestLostBeginsNothingThatItMayNotFinish(t *testing.T) {
	f, m, req := lentOut(t)
	m.denied = fault.New(fault.Denied, "not an admin")
	_, err := f.Lost(f.Ctx, req)
	refused(t, err, fault.Denied, "not an admin")

	m.denied, req.Device = nil, "another"
	_, err = f.Lost(f.Ctx, req)
	refused(t, err, fault.Conflict, "another device")

	f.Host.Machine.ID = f.Node("elsewhere").ID()
	f.Register.Host.Machine.ID = f.Host.Machine.ID
	_, err = f.Lost(f.Ctx, &registerv1.LostRequest{Name: "hub", DryRun: true})
	refused(t, err, fault.Invalid, "is a controller")
	equal(t, len(m.calls), 0)
}

func TestLostInTransitEndsItsInvite(t *testing.T) {
	f := newFirm(t)
	f.person("", "Zofia")
	f.laptop("", "lt-1")
	f.steps("Zofia", "request", "approve", "ship")
	equal(t, f.outcomes(f.Ctx, &registerv1.LostRequest{Name: "lt-1"}), "lock not done; revoke not done; cancel 0000000000000001 done; mark done")
	equal(t, f.invites.made[0].GetState(), "revoked")
}

package loans

import (
	"context"
	"strings"
	"testing"

	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature/register/book"
	"warren/internal/rpc"
	"warren/node/fault"
)

func TestTheInviteOfALaptopHasItsTagOnce(t *testing.T) {
	f := newFirm(t)
	f.laptop("", "lt-1")
	f.AddRow(book.Components, "", "name", "tower", "kind", "desktop", "state", componentInStock)
	for person, component := range map[string]string{"Ann": "lt-1", "Ben": "tower"} {
		f.person("", person)
		f.steps(person, "request")
		if _, err := f.Step(f.Ctx, &registerv1.LoanStepRequest{Step: "approve", Name: person, Component: component}); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ person, given, want string }{{"Ann", "", "laptop"}, {"Ann", "home", "home laptop"}, {"Ann", "laptop", "laptop"}, {"Ben", "", ""}} {
		_, err := f.Step(f.Ctx, &registerv1.LoanStepRequest{Step: "ship", Name: c.person, Tags: strings.Fields(c.given)})
		equal(t, []any{err, strings.Join(f.invites.tags, " ")}, []any{nil, c.want})
	}
}

type fakeRecords struct {
	effect  *warrenv1.RecordEffect
	refusal error
	signed  []string
}

func (f *fakeRecords) Preview(context.Context, *warrenv1.PreviewRecordsRequest) (*warrenv1.PreviewRecordsResponse, error) {
	return &warrenv1.PreviewRecordsResponse{Effect: f.effect, Shown: "shown"}, nil
}

func (f *fakeRecords) Change(_ context.Context, req *warrenv1.ChangeRecordsRequest) (*warrenv1.ChangeRecordsResponse, error) {
	if f.refusal == nil {
		f.signed = append(f.signed, req.GetEdit().GetDevices()[0], req.GetEdit().GetAddTags()[0], req.GetShown())
	}
	return &warrenv1.ChangeRecordsResponse{}, f.refusal
}

func TestShippingTagsAMemberOnlyWhereThatIsHarmless(t *testing.T) {
	changes := []*warrenv1.RecordChange{{Name: "travel"}}
	for name, c := range map[string]struct {
		role            string
		records         fakeRecords
		tagged, because string
	}{
		"an admin":      {"device", fakeRecords{effect: &warrenv1.RecordEffect{Records: changes}}, "travel", ""},
		"tagged before": {"device", fakeRecords{}, "", ""},
		"no admin":      {"device", fakeRecords{effect: &warrenv1.RecordEffect{Records: changes}, refusal: fault.New(fault.Denied, "carol is not an admin")}, "", "not an admin"},
		"new rights":    {"device", fakeRecords{effect: &warrenv1.RecordEffect{Records: changes, Access: []*warrenv1.AccessChange{{}}}}, "", "what the policy allows"},
		"a gateway":     {"gateway", fakeRecords{effect: &warrenv1.RecordEffect{Records: changes}}, "", "gateway"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFirm(t)
			f.api.Handle(rpc.Service(warrenv1connect.RegisterRecordServiceHandler).Handler(&c.records, fault.Conversion()))
			f.Devices = []*registerv1.Facts{{Device: "id", Name: "travel", Role: c.role}}
			f.AddRow(book.Components, "", "kind", "laptop", "state", componentInStock, "device", "id")
			f.person("", "Ann")
			f.steps("Ann", "request", "approve")
			r, err := f.Step(f.Ctx, &registerv1.LoanStepRequest{Step: "ship", Name: "Ann", NoInvite: true})
			equal(t, []any{err, r.GetTagged(), r.GetUntagged() == "travel"}, []any{nil, c.tagged, c.because != ""})
			equal(t, strings.Contains(r.GetUntaggedReason(), c.because), true)
			equal(t, strings.Join(c.records.signed, " ") == "id laptop shown", c.tagged != "")
		})
	}
}

package loans

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"warren/api/warren/job/v1/jobv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/api/warren/v1/warrenv1connect"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/feature/register/value"
	"warren/internal/rpc"
	"warren/node/fault"
	"warren/node/host"
)

// firm is a register with a LoanService, whose other local services are fakes.
type firm struct {
	*storetest.World
	service
	t       *testing.T
	api     *http.ServeMux
	invites *fakeInvites
}

type fakeInvites struct {
	warrenv1connect.UnimplementedInviteServiceHandler
	made []*warrenv1.InviteInfo
	// tags are those of the last one.
	tags []string
}

func (f *fakeInvites) Create(_ context.Context, req *warrenv1.CreateInviteRequest) (*warrenv1.CreateInviteResponse, error) {
	id := fmt.Sprintf("%016x", len(f.made)+1)
	f.tags = req.GetTags()
	f.made = append(f.made, &warrenv1.InviteInfo{Id: id, Role: req.GetRole(), Customer: req.GetCustomer(), Uses: req.GetUses(), State: "open"})
	return &warrenv1.CreateInviteResponse{Id: id, Link: "secret-link", Expires: time.Now().Unix() + req.GetExpires()}, nil
}

func (f *fakeInvites) List(context.Context, *warrenv1.ListInvitesRequest) (*warrenv1.ListInvitesResponse, error) {
	return &warrenv1.ListInvitesResponse{Invites: f.made}, nil
}

func (f *fakeInvites) Revoke(_ context.Context, req *warrenv1.RevokeInviteRequest) (*warrenv1.RevokeInviteResponse, error) {
	for _, i := range f.made {
		if i.GetId() == req.GetId() {
			i.State = "revoked"
		}
	}
	return &warrenv1.RevokeInviteResponse{}, nil
}

func newFirm(t *testing.T, customers ...string) *firm {
	f := &firm{World: storetest.New(t, customers...), t: t, api: http.NewServeMux(), invites: &fakeInvites{}}
	localAPI := new(host.LocalAPI)
	host.Features{localAPI.Feature()}.ConnectLocalAPI(f.api)
	local := localAPI.Client()
	f.service = service{f.Register, Needs{
		Invites: warrenv1connect.NewInviteServiceClient(local),
		Nodes:   warrenv1connect.NewNodeServiceClient(local),
		Records: warrenv1connect.NewRecordServiceClient(local),
		Runs:    jobv1connect.NewRunServiceClient(local),
		Jobs:    jobv1connect.NewJobServiceClient(local),
	}}
	f.api.Handle(rpc.Service(warrenv1connect.RegisterInviteServiceHandler).Handler(f.invites, fault.Conversion()))
	return f
}

func (f *firm) person(customer, name string, more ...string) *book.Row {
	return f.AddRow(book.People, customer, append(more, "name", name)...)
}

func (f *firm) laptop(customer, name string) *book.Row {
	return f.AddRow(book.Components, customer, "name", name, "kind", "laptop", "state", componentInStock)
}

func (f *firm) try(step, name string) (*registerv1.LoanStepResponse, error) {
	return f.Step(f.Ctx, &registerv1.LoanStepRequest{Step: step, Name: name})
}

// steps takes the loan of a person through steps, and gives it.
func (f *firm) steps(name string, steps ...string) (loan *book.Row) {
	f.t.Helper()
	for _, step := range steps {
		r, err := f.try(step, name)
		if err != nil {
			f.t.Fatalf("%s %s: %v", step, name, err)
		}
		id, _ := book.ParseID(r.GetLoan().GetRow().GetId())
		loan = f.Book().Row(id)
	}
	return loan
}

func (f *firm) now(r *book.Row, key string) string { return f.Book().Row(r.ID).Get(key) }

// join lets a machine in by the invite of a loan.
func (f *firm) join(name, customer string, loan *book.Row) *registerv1.Facts {
	invite, _ := hex.DecodeString(loan.Get("invite"))
	d := f.Device(name, name, func(r *warrenv1.DeviceRecord) { r.Invite, r.Customer = invite, customer })
	facts := &registerv1.Facts{Device: d.ID.String(), Name: name, Customer: customer, Kind: "hardware"}
	f.Devices = append(f.Devices, facts)
	return facts
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func refused(t *testing.T, err error, kind fault.Kind, words string) {
	t.Helper()
	if err == nil || fault.KindOf(err) != kind || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want %v with %q", err, kind, words)
	}
}

func TestEachStepChecksTheStateAndKeepsItsDay(t *testing.T) {
	f := newFirm(t)
	zofia, laptop := f.person("", "Zofia"), f.laptop("", "lt-1")
	loan := f.steps("Zofia", "request")
	for _, s := range []struct{ step, state, holder, refused string }{
		{"approve", componentReserved, zofia.ID.String(), "ship receive return wiped"},
		{"ship", componentInUse, zofia.ID.String(), "approve receive return wiped"},
		{"receive", componentInUse, zofia.ID.String(), "approve decline wiped"},
		{"return", componentToWipe, "", "approve decline ship receive wiped"},
		{"wiped", componentInStock, "", "approve decline ship receive return"},
	} {
		for step := range strings.FieldsSeq(s.refused) {
			_, err := f.try(step, loan.ID.String())
			refused(t, err, fault.Conflict, "only a loan that is")
		}
		loan = f.steps("Zofia", s.step)
		equal(t, []string{f.now(laptop, "state"), f.now(laptop, "holder")}, []string{s.state, s.holder})
	}
	for _, state := range []string{loanRequested, loanApproved, loanShipped, loanReceived, loanReturned, loanWiped} {
		equal(t, loan.Date(state) != 0, true)
	}
	equal(t, f.invites.made[0].GetState(), "revoked") // it came back without having joined
	for _, version := range f.Book().History(loan.ID) {
		if strings.Contains(string(version.Fields), "Zofia") || strings.Contains(string(version.Fields), "secret-link") {
			t.Errorf("the loan keeps a name or a link: %q", version.Fields)
		}
	}
}

func TestApprovalsAtOnceGetDifferentLaptops(t *testing.T) {
	f := newFirm(t)
	// Both loans are of one person, so only the component's link to its loan differs.
	zofia := f.person("", "Zofia")
	loans := []*book.Row{f.AddRow(book.Loans, "", "person", zofia.ID.String()), f.AddRow(book.Loans, "", "person", zofia.ID.String())}
	f.laptop("", "lt-1")
	f.laptop("", "lt-2")
	var overtaken bool
	f.Order = func(m proto.Message) (uint64, error) {
		if !overtaken { // the other approval is ordered between this one's reading and writing
			overtaken = true
			f.steps(loans[1].ID.String(), "approve")
		}
		return f.ApplyCommand(m)
	}
	f.steps(loans[0].ID.String(), "approve")
	b := f.Book()
	equal(t, []string{b.DisplayValue(b.Row(loans[0].ID), "component"), b.DisplayValue(b.Row(loans[1].ID), "component")}, []string{"lt-2", "lt-1"})
}

func TestStockIsTheCustomersOwnAndNeverLentTwice(t *testing.T) {
	f := newFirm(t, "acme")
	f.person("acme", "Ann")
	f.person("acme", "Ben")
	f.laptop("", "ours")
	f.steps("Ann", "request")
	f.steps("Ben", "request")
	_, err := f.try("approve", "Ann")
	refused(t, err, fault.Conflict, "no laptop is in stock")
	_, err = f.Step(f.Ctx, &registerv1.LoanStepRequest{Step: "approve", Name: "Ann", Component: "ours"})
	refused(t, err, fault.NotFound, "ours")

	theirs := f.laptop("acme", "theirs")
	f.steps("Ann", "approve")
	f.Write(f.Book().Row(theirs.ID).Set(map[string]string{"state": componentInStock}))
	_, err = f.try("approve", "Ben")
	refused(t, err, fault.Conflict, "no laptop is in stock")
	f.steps("Ann", "decline")
	f.steps("Ben", "approve", "ship")
	equal(t, f.invites.made[0].GetCustomer(), "acme")
}

func TestJoinReceivesTheLoanAndIsItsComponent(t *testing.T) {
	f := newFirm(t, "acme")
	f.person("", "Zofia")
	laptop := f.laptop("", "lt-1")
	loan := f.steps("Zofia", "request", "approve", "ship")
	f.join("stranger", "acme", loan)
	equal(t, f.now(loan, "state"), loanShipped)

	first := f.join("first", "", loan)
	equal(t, []string{f.now(loan, "state"), f.now(loan, loanReceived)}, []string{loanReceived, value.DateOf(time.Now()).String()})
	equal(t, f.Book().ComponentOfDevice(first.GetDevice()).ID, laptop.ID)
	_, err := f.try("ship", "Zofia")
	refused(t, err, fault.Conflict, "is received")

	f.Devices = nil // as after a revocation
	equal(t, f.now(loan, "state"), loanReceived)

	f.Devices = []*registerv1.Facts{first}
	second := f.join("second", "", f.steps("Zofia", "return", "wiped", "request", "approve", "ship"))
	equal(t, f.Book().ComponentOfDevice(second.GetDevice()).ID, laptop.ID)
	equal(t, f.Book().ComponentOfDevice(first.GetDevice()).Automatic, true)
}

func TestAnotherInviteIsNotRevokedForALoan(t *testing.T) {
	f := newFirm(t)
	f.person("", "Zofia")
	f.laptop("", "lt-1")
	f.steps("Zofia", "request", "approve", "ship")
	f.invites.made[0].Role = "controller"
	r, err := f.try("return", "Zofia")
	equal(t, []any{err, r.GetInviteLeft(), f.invites.made[0].GetState()}, []any{nil, f.invites.made[0].GetId(), "open"})
}

func TestRules(t *testing.T) {
	f := newFirm(t, "acme")
	for _, rule := range [][]string{{"", "Sales", "yes", ""}, {"acme", "sales", "no", ""}, {"", "Support", "yes", "2"}, {"", "Twice", "yes", ""}, {"", "twice", "no", ""}} {
		f.AddRow(book.Rules, rule[0], "name", rule[1], "laptop", rule[2], "min_remote_days", rule[3])
	}
	for i, p := range []struct {
		customer, role, days string
		want                 answer
	}{
		{"", "SALES", "", yes},
		{"acme", "Sales", "", no},
		{"acme", "Support", "2", yes},
		{"", "Support", "1", no},
		{"", "Support", "", unknown},
		{"", "Twice", "", unknown},
		{"", "Cook", "5", unknown},
		{"", "", "", unknown},
	} {
		person := f.person(p.customer, fmt.Sprint("p", i), "role", p.role, "remote_days", p.days)
		if got := newStaffIndex(f.Book()).isEligible(person); got != p.want {
			t.Errorf("%+v: got %s", p, got)
		}
	}
	f.laptop("", "lt-1")
	f.steps("p0", "request", "approve")
	equal(t, CoverageOf(f.Book(), book.Scope{}), Coverage{Eligible: 2, Undecided: 4})
	f.steps("p0", "ship")
	equal(t, CoverageOf(f.Book(), book.ScopeOf("")), Coverage{Eligible: 1, Equipped: 1, Undecided: 4})
	r, err := f.Rules(f.Ctx, &registerv1.LoansRequest{Customer: "acme"})
	if err != nil || len(r.GetLacking()) != 1 || r.GetLacking()[0].GetPerson().GetName() != "p2" {
		t.Errorf("got %v, %v", r, err)
	}
}

func TestWhatIf(t *testing.T) {
	f := newFirm(t, "acme")
	f.Devices = []*registerv1.Facts{{Device: "own", Kind: "laptop", Private: true}}
	for i, held := range [][]string{
		{"kind", "laptop"}, {"kind", "laptop", "state", componentReserved}, {}, {"kind", "desktop"}, {"kind", "laptop", "state", stateLost}, {"device", "own"},
	} {
		person := f.person("", fmt.Sprint("p", i), "department", []string{"North", "South"}[i%2])
		f.AddRow(book.Components, "", append(held, "holder", person.ID.String())...)
	}
	f.person("acme", "Ann")
	f.laptop("", "lt-1")
	f.AddRow(book.Components, "", "name", "box", "state", componentInStock)
	for i := range 5 {
		f.laptop("acme", fmt.Sprint("theirs-", i))
	}
	for _, c := range []struct {
		req *registerv1.WhatIfRequest
		// equipped, reserved, unknown, lacking, unlisted, stock, unknown stock, shortfall
		want []uint32
	}{
		{&registerv1.WhatIfRequest{}, []uint32{1, 1, 1, 4, 0, 6, 1, 2}},
		{&registerv1.WhatIfRequest{Customer: "-", People: 40}, []uint32{1, 1, 1, 3, 34, 1, 1, 36}},
		{&registerv1.WhatIfRequest{Customer: "-", People: 2}, []uint32{0, 0, 0, 2, 0, 1, 1, 1}},
		{&registerv1.WhatIfRequest{Department: "north"}, []uint32{1, 0, 1, 1, 0, 1, 1, 0}},
		{&registerv1.WhatIfRequest{Customer: "acme", Role: "none", People: 7}, []uint32{0, 0, 0, 0, 7, 5, 0, 2}},
	} {
		r, err := f.WhatIf(f.Ctx, c.req)
		got := []uint32{r.GetEquipped(), r.GetReserved(), r.GetUnknown(), r.GetLacking(), r.GetUnlisted(), r.GetStock(), r.GetUnknownStock(), r.GetShortfall()}
		if err != nil || !cmp.Equal(got, c.want) {
			t.Errorf("%v: got %v, %v; want %v", c.req, got, err, c.want)
		}
	}
	_, err := f.WhatIf(f.Ctx, &registerv1.WhatIfRequest{People: 40})
	refused(t, err, fault.Invalid, "several customers")
}

// BenchmarkAnswers reads a register of 50,000 rows.
func BenchmarkAnswers(b *testing.B) {
	w := storetest.New(b)
	s := service{w.Register, Needs{}}
	var people, components, loans []book.Edit
	for i := range 50_000 / 3 {
		p, c := book.NewRow(book.People, ""), book.NewRow(book.Components, "")
		people = append(people, p.Set(map[string]string{"name": fmt.Sprint("Person ", i), "role": "Sales"}))
		components = append(components, c.Set(map[string]string{"name": fmt.Sprint("lt-", i), "kind": "laptop", "state": []string{componentInStock, componentInUse}[i%2], "holder": p.ID.String()}))
		loans = append(loans, book.NewRow(book.Loans, "").Set(map[string]string{"state": []string{loanWiped, loanReceived}[i%2], "person": p.ID.String(), "component": c.ID.String()}))
	}
	w.Write(slices.Concat(people, components, loans)...)
	w.AddRow(book.Rules, "", "name", "Sales", "laptop", "yes")
	for name, ask := range map[string]func() (any, error){
		"list":    func() (any, error) { return s.List(w.Ctx, nil) },
		"stock":   func() (any, error) { return s.Stock(w.Ctx, nil) },
		"rules":   func() (any, error) { return s.Rules(w.Ctx, nil) },
		"what-if": func() (any, error) { return s.WhatIf(w.Ctx, nil) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := ask(); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

package savings

import (
	"context"
	"crypto/ed25519"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	registerv1 "warren/api/warren/register/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
	"warren/feature/register/value"
	"warren/fleet/job"
	"warren/fleet/series"
	"warren/internal/rpc"
)

// fakeFleet is a register, and fakes of a controller's catalogue, series and jobs.
type fakeFleet struct {
	fleetv1connect.UnimplementedCatalogServiceHandler
	fleetv1connect.UnimplementedQueryServiceHandler
	*storetest.World
	t *testing.T

	ids             map[string]string
	members, guests []*fleetv1.DeviceSummary
	// These are by ID.
	cpu, memory map[string][]float64
	programs    map[string][]string
	ran         map[string][]string
	jobs        []*jobv1.StoredJob
	// questions counts the calls of Installed.
	questions int
}

func newFleet(t *testing.T) *fakeFleet {
	f := &fakeFleet{
		World: storetest.New(t), t: t, ids: map[string]string{},
		cpu: map[string][]float64{}, memory: map[string][]float64{}, programs: map[string][]string{}, ran: map[string][]string{},
	}
	f.Mux.Handle(rpc.Service(fleetv1connect.RegisterCatalogServiceHandler).Handler(f))
	f.Mux.Handle(rpc.Service(fleetv1connect.RegisterQueryServiceHandler).Handler(f))
	f.Mux.Handle(rpc.Service(jobv1connect.RegisterJobStoreServiceHandler).Handler(f))
	f.programs[f.Self.String()] = []string{"bash"}
	return f
}

// hours is a share for the last days, with one busiest hour.
func hours(days int, usual, peak float64) []float64 {
	return slices.Concat(slices.Repeat([]float64{math.NaN()}, 24*(periodDays-days)), slices.Repeat([]float64{usual}, 24*days-1), []float64{peak})
}

func daysAgo(n int) string { return (value.DateOf(time.Now()) - value.Date(n)).String() }

// member adds a machine with eight cores and these programs. Its name may begin with "CUSTOMER-".
func (f *fakeFleet) member(name, kind string, programs ...string) string {
	customer, _, has := strings.Cut(name, "-")
	if !has {
		customer = ""
	}
	id := f.Device(name, name, func(d *warrenv1.DeviceRecord) { d.Customer = customer }).ID.String()
	f.Devices = append(f.Devices, &registerv1.Facts{Device: id, Name: name, Customer: customer, Kind: kind})
	f.members = append(f.members, &fleetv1.DeviceSummary{Node: id, Inventory: &fleetv1.Inventory{Hardware: &fleetv1.Hardware{Cores: 8}}})
	f.ids[name], f.programs[id] = id, programs
	return id
}

// guest adds a virtual machine, on which a member may run.
func (f *fakeFleet) guest(name, host, member string) string {
	id := "lab/" + name
	f.guests = append(f.guests, &fleetv1.DeviceSummary{
		Node: id, Inventory: &fleetv1.Inventory{Class: "vm", Hardware: &fleetv1.Hardware{Cores: 4}, Vm: &fleetv1.VirtualMachine{Host: host}},
		Record: &fleetv1.DeviceRecord{Id: id, Name: name, Role: "agentless", Agentless: &fleetv1.AgentlessRecord{Source: "lab", Class: "vm", Member: member}},
	})
	return id
}

// describe types fields of a member's component.
func (f *fakeFleet) describe(name string, keysAndValues ...string) {
	values := map[string]string{}
	for pair := range slices.Chunk(keysAndValues, 2) {
		values[pair[0]] = pair[1]
	}
	f.Write(f.Book().ComponentOfDevice(f.ids[name]).Set(values))
}

func (f *fakeFleet) contract(customer, name string, keysAndValues ...string) *book.Row {
	return f.AddRow(book.Contracts, customer, append(keysAndValues, "name", name)...)
}

func command(argv ...string) *jobv1.Work {
	return &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: argv}}}
}

// run records signed work as the newest job. With every, it is a recurring job instead of a run by hand.
func (f *fakeFleet) run(days int, work *jobv1.Work, every string, machines ...string) *jobv1.Job {
	mesh, at := f.Log().Mesh(), time.Now().AddDate(0, 0, -days)
	d := job.Draft{Work: work, Manifest: &jobv1.Manifest{
		Mesh: mesh[:], Version: 1, Created: at.UnixMilli(), Expires: at.Add(time.Minute).UnixMilli(), User: "root", Direct: every == "",
	}}
	if every != "" {
		d.Manifest.Terms = &jobv1.Terms{Schedule: &jobv1.Schedule{Every: every}}
	}
	for _, name := range machines {
		d.Targets = append(d.Targets, ed25519.PublicKey(f.Node(name).Public()))
	}
	j, err := d.Sign(f.Owner)
	if err != nil {
		f.t.Fatal(err)
	}
	stored := &jobv1.StoredJob{Progress: &jobv1.Job{Summary: job.Summary(work)}, Signed: j.Signed}
	f.jobs, f.ran[j.ID.String()] = slices.Insert(f.jobs, 0, stored), machines
	return stored.GetProgress()
}

func (f *fakeFleet) Summaries(context.Context, *fleetv1.SummariesRequest) (*fleetv1.SummariesResponse, error) {
	source := &fleetv1.DeviceRecord{Id: "lab/", Name: "lab", Role: "agentless", Agentless: &fleetv1.AgentlessRecord{Source: "lab"}}
	return &fleetv1.SummariesResponse{Summaries: f.members, All: true, Sources: []*fleetv1.DeviceRecord{source}}, nil
}

func (f *fakeFleet) Find(context.Context, *fleetv1.FindRequest) (*fleetv1.FindResponse, error) {
	return &fleetv1.FindResponse{Devices: f.guests, Total: uint32(len(f.guests))}, nil
}

func (f *fakeFleet) Installed(_ context.Context, req *fleetv1.InstalledRequest) (*fleetv1.InstalledResponse, error) {
	out := &fleetv1.InstalledResponse{}
	f.questions++
	for _, node := range req.GetNodes() {
		on := &fleetv1.InstalledOn{Node: node, Outdated: slices.Contains(f.programs[node], "outdated")}
		for i, name := range req.GetPrograms() {
			if slices.Contains(f.programs[node], name) {
				on.Programs = append(on.Programs, uint32(i))
			}
		}
		if len(f.programs[node]) > 0 {
			out.Machines = append(out.Machines, on)
		}
	}
	return out, nil
}

func (f *fakeFleet) Query(_ context.Context, req *fleetv1.QueryRequest) (*fleetv1.QueryResponse, error) {
	out := &fleetv1.QueryResponse{}
	for _, expression := range req.GetExpressions() {
		all, result := f.memory, &fleetv1.QueryResult{}
		if strings.Contains(expression, series.CPUUsed) {
			all = f.cpu
		}
		for node, values := range all {
			if strings.Contains(strings.ReplaceAll(expression, `\`, ""), node) {
				result.Series = append(result.Series, &fleetv1.QuerySeries{Labels: map[string]string{"node": node}, Values: values})
			}
		}
		out.Results = append(out.Results, result)
	}
	return out, nil
}

func (f *fakeFleet) List(context.Context, *jobv1.ListJobsRequest) (*jobv1.StoredJobs, error) {
	return &jobv1.StoredJobs{Jobs: f.jobs}, nil
}

func (f *fakeFleet) Get(_ context.Context, req *jobv1.GetJobRequest) (*jobv1.StoredJobs, error) {
	out := &jobv1.StoredJobs{}
	for _, name := range f.ran[req.GetJob()] {
		out.Results = append(out.Results, &jobv1.Result{Node: f.ids[name]})
	}
	return out, nil
}

func (f *fakeFleet) report(req *registerv1.SavingsRequest) *registerv1.SavingsResponse {
	f.t.Helper()
	r, err := service{f.Register}.Savings(f.Ctx, req)
	if err != nil {
		f.t.Fatal(err)
	}
	return r
}

func (f *fakeFleet) seats(licence *book.Row) *registerv1.LicenceSeats {
	f.t.Helper()
	s, err := service{f.Register}.Seats(f.Ctx, &registerv1.RowName{Row: licence.ID.String()})
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

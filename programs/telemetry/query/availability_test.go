package query_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/fleet/report"
	"warren/fleet/series"
	"warren/programs/telemetry/query"
)

// bareDatabase answers instant queries from a database whose past a test can write.
type bareDatabase struct {
	fleetv1connect.QueryServiceClient
	db *tsdb.DB
}

func (b bareDatabase) Query(ctx context.Context, req *fleetv1.QueryRequest) (*fleetv1.QueryResponse, error) {
	out := &fleetv1.QueryResponse{}
	for _, expression := range req.GetExpressions() {
		q, err := query.NewEngine().NewInstantQuery(ctx, b.db, nil, expression, time.UnixMilli(req.GetEnd()))
		if err != nil {
			return nil, err
		}
		vector, err := q.Exec(ctx).Vector()
		if err != nil {
			return nil, err
		}
		result := &fleetv1.QueryResult{}
		for _, s := range vector {
			result.Series = append(result.Series, &fleetv1.QuerySeries{Labels: s.Metric.Map(), Values: []float64{s.F}})
		}
		out.Results = append(out.Results, result)
	}
	return out, nil
}

// The report's module has no PromQL engine to try its expressions on.
func TestAvailabilityReportTellsUnknownFromDown(t *testing.T) {
	db, err := tsdb.Open(t.TempDir(), nil, nil, tsdb.DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	const day = 24 * 60
	start := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	at := func(minute int) time.Time { return start.Add(time.Duration(minute) * time.Minute) }
	appender := db.Appender(t.Context())
	record := func(node string, from, to int, up float64) {
		for minute := from; minute < to; minute++ {
			_, failure := appender.Append(0, labels.FromStrings("__name__", series.Up, "node", node), at(minute).UnixMilli()+5000, up)
			err = errors.Join(err, failure)
		}
	}
	record("failed", 0, 4*day, 1)
	record("failed", 4*day, 5*day, 0)
	record("failed", 5*day, 10*day, 1)
	record("gap", 0, 4*day, 1)
	record("gap", 5*day, 10*day, 1)
	record("new", 9*day, 10*day, 1)
	if err := errors.Join(err, appender.Commit()); err != nil {
		t.Fatal(err)
	}
	found := &fleetv1.SearchResponse{}
	for node, joined := range map[string]int{"failed": -day, "gap": -day, "new": 9 * day, "unseen": -day} {
		found.Hits = append(found.Hits, &fleetv1.SearchHit{Record: &fleetv1.DeviceRecord{Id: node, Name: node, Joined: at(joined).UnixMilli()}})
	}

	got, err := report.Render(t.Context(), report.Source{
		Query:  bareDatabase{db: db},
		Search: func(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) { return found, nil },
	}, &fleetv1.RenderReportRequest{Report: "availability", Format: "csv", Since: start.UnixMilli()}, at(10*day))
	if err != nil {
		t.Fatal(err)
	}
	want := "\ufeffdevice,site,customer,availability_percent,up_seconds,down_seconds,unknown_seconds,outages\r\n" +
		"failed,,,90.00,777600,86400,0,1\r\n" +
		"gap,,,100.00,777600,0,86400,0\r\n" +
		"new,,,100.00,86400,0,0,0\r\n" +
		"unseen,,,,0,0,864000,\r\n" +
		"95.00% availability across 4 machines, with 1 outage. There is no record of 35% of the time."
	if diff := cmp.Diff(want, string(got.GetContent())+got.GetSummary()); diff != "" {
		t.Error(diff)
	}
}

func TestADeviceIsNotUpWhileNobodyPollsIt(t *testing.T) {
	db, err := tsdb.Open(t.TempDir(), nil, nil, tsdb.DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	start := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
	appender := db.Appender(t.Context())
	record := func(name string, second int64, v float64) {
		_, failure := appender.Append(0, labels.FromStrings("__name__", name, "node", "switch"), start.UnixMilli()+second*1000+500, v)
		err = errors.Join(err, failure)
	}
	for _, second := range []int64{0, 90, 220, 290} {
		record(series.AgentlessUp, second, 1)
	}
	record(series.Unpolled, 100, 1)
	record(series.Unpolled, 220, math.Float64frombits(value.StaleNaN))
	if err := errors.Join(err, appender.Commit()); err != nil {
		t.Fatal(err)
	}
	device := &fleetv1.DeviceRecord{Id: "switch", Name: "switch", Joined: start.UnixMilli(), Agentless: &fleetv1.AgentlessRecord{}}
	found := &fleetv1.SearchResponse{Hits: []*fleetv1.SearchHit{{Record: device}}}

	got, err := report.Render(t.Context(), report.Source{
		Query:  bareDatabase{db: db},
		Search: func(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error) { return found, nil },
	}, &fleetv1.RenderReportRequest{Report: "availability", Format: "csv", Since: start.UnixMilli()}, start.Add(5*time.Minute))
	if err != nil || !strings.HasSuffix(string(got.GetContent()), "switch,,,100.00,180,0,120,0\r\n") {
		t.Errorf("%s, %v", got.GetContent(), err)
	}
}

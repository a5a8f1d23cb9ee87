package aws

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"time"

	"warren/fleet/poller/internal/cloud"
	"warren/fleet/poller/kind"
	"warren/fleet/series"
)

const (
	// period is that of EC2's basic monitoring, and how often an instance is asked about.
	period = 5 * time.Minute
	// window is how far back a question goes, and the age at which a point no longer counts.
	window = 30 * time.Minute
	// maxQueries is what one GetMetricData takes.
	maxQueries = 500
)

// cloudWatch keeps the newest point of each metric of the instances that run.
type cloudWatch struct {
	*service
	now func() time.Time
	// asked is by instance.
	asked  map[string]time.Time
	points map[query]point
	// failed is the outcome of the last questions.
	failed error
	// billed are the calls of the last hour.
	billed []bill
}

// query is one of CloudWatch's metrics of one instance, and the series that it adds to.
type query struct{ instance, metric, series string }

type point struct {
	at    time.Time
	value float64
}

type bill struct {
	at      time.Time
	metrics int
}

// queriesOf leaves out the metrics that a type does not have, since they would be billed too.
func queriesOf(id string, t instanceType) []query {
	all := []query{{id, "CPUUtilization", series.CPUUsed}, {id, "NetworkIn", series.NetworkReceived}, {id, "NetworkOut", series.NetworkSent}}
	if !t.xen {
		all = append(all, query{id, "EBSReadBytes", series.DiskRead}, query{id, "EBSWriteBytes", series.DiskWritten})
	}
	if t.xen || !t.noStore {
		all = append(all, query{id, "DiskReadBytes", series.DiskRead}, query{id, "DiskWriteBytes", series.DiskWritten})
	}
	return all
}

func (a *region) Measure(ctx context.Context, r *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	w := a.watch
	defer func() { r.Add(series.BilledCalls, w.billedLately()) }()
	if w == nil {
		return nil
	}
	var due []query
	now, hourly := w.now(), 0
	asked, values := make(map[string]time.Time, len(running)), make(map[string]cloud.Values, len(running))
	for _, i := range running {
		queries := queriesOf(i.Key, a.types[i.Size.Type])
		hourly += len(queries) * int(time.Hour/period)
		asked[i.Key] = w.asked[i.Key]
		values[i.Key] = cloud.Values{}
		if now.Sub(asked[i.Key]) >= period {
			asked[i.Key] = now
			due = append(due, queries...)
		}
	}
	w.asked = asked
	if len(due) > 0 || len(running) == 0 {
		w.failed = nil
	}
	for queries := range slices.Chunk(due, maxQueries) {
		if w.failed = w.ask(ctx, queries, a.detailed, now); w.failed != nil {
			break
		}
	}
	for q, p := range w.points {
		if of := values[q.instance]; of != nil && now.Sub(p.at) <= window {
			of[q.series] += p.value
		} else {
			delete(w.points, q)
		}
	}
	if w.failed != nil {
		r.Unread("cloudwatch", fmt.Errorf("%w, or set --no-cloudwatch", w.failed))
	}
	r.Found("CloudWatch is asked for up to %d metrics an hour, which AWS charges for.", hourly)
	return values
}

// ask notes the newest point of each query.
func (w *cloudWatch) ask(ctx context.Context, queries []query, detailed map[string]bool, now time.Time) error {
	end := now.UTC().Truncate(time.Minute).Add(time.Minute)
	params := url.Values{"StartTime": {end.Add(-window).Format(time.RFC3339)}, "EndTime": {end.Format(time.RFC3339)}}
	byID, divisors := map[string]query{}, map[query]float64{}
	newest := map[query]time.Time{} // the last beginning of a period that counts
	for n, q := range queries {
		stat, divisor := "Sum", period.Seconds()
		switch {
		case q.series == series.CPUUsed:
			stat, divisor = "Average", 100
		case detailed[q.instance]: // whose newest period lacks some minutes, so that its sum is too low
			stat, divisor = "Average", time.Minute.Seconds()
		}
		id, member := fmt.Sprint("m", n), fmt.Sprintf("MetricDataQueries.member.%d.", n+1)
		byID[id], divisors[q] = q, divisor
		newest[q] = end
		if stat == "Sum" { // which is too low until its period is over
			newest[q] = now.Add(-period)
		}
		for name, value := range map[string]string{
			"Id": id, "MetricStat.Stat": stat, "MetricStat.Period": fmt.Sprint(period.Seconds()),
			"MetricStat.Metric.Namespace": "AWS/EC2", "MetricStat.Metric.MetricName": q.metric,
			"MetricStat.Metric.Dimensions.member.1.Name": "InstanceId", "MetricStat.Metric.Dimensions.member.1.Value": q.instance,
		} {
			params.Set(member+name, value)
		}
	}
	var withheld error
	err := cloud.Pages(func(token string) (int, string, error) {
		if token != "" {
			params.Set("NextToken", token)
		}
		answer, err := w.read(ctx, "GetMetricData", params)
		page := answer.One("GetMetricDataResult")
		if page == nil {
			return 0, "", cmp.Or(err, cloud.Malformed("AWS"))
		}
		w.billed = append(w.billed, bill{at: now, metrics: len(queries)})
		results := page.All("MetricDataResults/member")
		for _, result := range results {
			if status := result.Text("StatusCode"); status != "" && status != "Complete" && status != "PartialData" {
				withheld = fmt.Errorf("CloudWatch answers %.40s for some metrics; check the IAM policy", w.Quote(status))
			}
			q, known := byID[result.Text("Id")]
			times, values := result.Texts("Timestamps/member"), result.Texts("Values/member")
			for n := 0; known && n < min(len(times), len(values)); n++ {
				at, _ := time.Parse(time.RFC3339, times[n]) // the zero time is too old
				value, err := strconv.ParseFloat(values[n], 64)
				if err == nil && value >= 0 && !math.IsInf(value, 0) && !at.After(newest[q]) && !at.Before(w.points[q].at) {
					w.points[q] = point{at: at, value: value / divisors[q]}
				}
			}
		}
		return len(results), page.Text("NextToken"), nil
	})
	return cmp.Or(err, withheld)
}

// billedLately counts the metrics that were asked for in the last hour. w may be nil.
func (w *cloudWatch) billedLately() (metrics float64) {
	if w == nil {
		return 0
	}
	w.billed = slices.DeleteFunc(w.billed, func(b bill) bool { return w.now().Sub(b.at) >= time.Hour })
	for _, b := range w.billed {
		metrics += float64(b.metrics)
	}
	return metrics
}

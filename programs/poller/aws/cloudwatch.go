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

	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/kind"
)

const (
	// period is the period of EC2's basic monitoring, and how often an instance's metrics are
	// requested.
	period = 5 * time.Minute
	// window is how far back a request goes, and the age at which a point no longer counts.
	window = 30 * time.Minute
	// maxQueries is how many queries one call of GetMetricData takes.
	maxQueries = 500
)

// cloudWatch keeps the newest point of each metric of the instances that run.
type cloudWatch struct {
	*service
	now func() time.Time
	// askedAt is when each instance's metrics were last requested.
	askedAt map[string]time.Time
	points  map[query]point
	// lastErr is the error of the last request, or nil.
	lastErr error
	// billed holds the calls of the last hour.
	billed []billedCall
}

// query is one of CloudWatch's metrics of one instance, and the series that it adds to.
type query struct{ instance, metric, series string }

type point struct {
	at    time.Time
	value float64
}

type billedCall struct {
	at      time.Time
	metrics int
}

// queriesOf returns the queries for an instance. It leaves out the metrics that its type does not
// have, since they would be billed too.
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
	defer func() { r.Add(series.BilledCalls, w.pruneAndCountBilled()) }()
	if w == nil {
		return nil
	}
	var due []query
	now := w.now()
	metricsPerHour := 0
	askedAt := make(map[string]time.Time, len(running))
	values := make(map[string]cloud.Values, len(running))
	for _, i := range running {
		queries := queriesOf(i.Key, a.types[i.Size.Type])
		metricsPerHour += len(queries) * int(time.Hour/period)
		askedAt[i.Key] = w.askedAt[i.Key]
		values[i.Key] = cloud.Values{}
		if now.Sub(askedAt[i.Key]) >= period {
			askedAt[i.Key] = now
			due = append(due, queries...)
		}
	}
	w.askedAt = askedAt
	if len(due) > 0 || len(running) == 0 {
		w.lastErr = nil
	}
	for queries := range slices.Chunk(due, maxQueries) {
		if w.lastErr = w.fetchPoints(ctx, queries, a.detailed, now); w.lastErr != nil {
			break
		}
	}
	for q, p := range w.points {
		if ofInstance := values[q.instance]; ofInstance != nil && now.Sub(p.at) <= window {
			ofInstance[q.series] += p.value
		} else {
			delete(w.points, q)
		}
	}
	if w.lastErr != nil {
		r.Unread("cloudwatch", fmt.Errorf("%w, or set --no-cloudwatch", w.lastErr))
	}
	r.Found("CloudWatch is asked for up to %d metrics an hour, which AWS charges for.", metricsPerHour)
	return values
}

// fetchPoints requests queries, and stores the newest point of each.
func (w *cloudWatch) fetchPoints(ctx context.Context, queries []query, detailed map[string]bool, now time.Time) error {
	end := now.UTC().Truncate(time.Minute).Add(time.Minute)
	params := url.Values{"StartTime": {end.Add(-window).Format(time.RFC3339)}, "EndTime": {end.Format(time.RFC3339)}}
	byID := map[string]query{}
	divisors := map[query]float64{}      // turn a point into the series' unit
	latestStart := map[query]time.Time{} // of a period whose point counts
	for n, q := range queries {
		stat := "Sum"
		divisor := period.Seconds()
		switch {
		case q.series == series.CPUUsed:
			stat = "Average"
			divisor = 100
		case detailed[q.instance]: // its newest period lacks some minutes, so a sum would be too low
			stat = "Average"
			divisor = time.Minute.Seconds()
		}
		id := fmt.Sprint("m", n)
		member := fmt.Sprintf("MetricDataQueries.member.%d.", n+1)
		byID[id] = q
		divisors[q] = divisor
		latestStart[q] = end
		if stat == "Sum" { // a sum is too low until its period is over
			latestStart[q] = now.Add(-period)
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
		w.billed = append(w.billed, billedCall{at: now, metrics: len(queries)})
		results := page.All("MetricDataResults/member")
		for _, result := range results {
			if status := result.Text("StatusCode"); status != "" && status != "Complete" && status != "PartialData" {
				withheld = fmt.Errorf("CloudWatch answers %.40s for some metrics; check the IAM policy", w.Quote(status))
			}
			q, known := byID[result.Text("Id")]
			times := result.Texts("Timestamps/member")
			values := result.Texts("Values/member")
			for n := 0; known && n < min(len(times), len(values)); n++ {
				at, _ := time.Parse(time.RFC3339, times[n]) // the zero time is too old
				value, err := strconv.ParseFloat(values[n], 64)
				isValid := err == nil && value >= 0 && !math.IsInf(value, 0)
				if isValid && !at.After(latestStart[q]) && !at.Before(w.points[q].at) {
					w.points[q] = point{at: at, value: value / divisors[q]}
				}
			}
		}
		return len(results), page.Text("NextToken"), nil
	})
	return cmp.Or(err, withheld)
}

// pruneAndCountBilled forgets the calls that are over an hour old, and returns how many metrics the
// others have requested. w may be nil.
func (w *cloudWatch) pruneAndCountBilled() (metrics float64) {
	if w == nil {
		return 0
	}
	w.billed = slices.DeleteFunc(w.billed, func(b billedCall) bool { return w.now().Sub(b.at) >= time.Hour })
	for _, b := range w.billed {
		metrics += float64(b.metrics)
	}
	return metrics
}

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
	// metricPeriod is the period of EC2's basic monitoring, and how often an instance's metrics are
	// requested.
	metricPeriod = 5 * time.Minute
	// maxPointAge is how far back a request goes, and the age at which a point no longer counts.
	maxPointAge = 30 * time.Minute
	// maxQueries is how many queries one call of GetMetricData takes.
	maxQueries = 500
)

// cloudWatch keeps the newest data point of each metric of the running instances.
type cloudWatch struct {
	*service
	now func() time.Time
	// requestedAt maps an instance's ID to the time when its metrics were last requested.
	requestedAt map[string]time.Time
	points      map[query]point
	// lastErr is the error of the last request, or nil.
	lastErr error
	// billed holds the calls of the last hour.
	billed []billedCall
}

// query names a CloudWatch metric of one instance, and the warren series that the metric adds to.
type query struct{ instance, metric, series string }

type point struct {
	at    time.Time
	value float64
}

type billedCall struct {
	at      time.Time
	metrics int
}

// queriesOf returns the queries for an instance. It leaves out the metrics that the instance's type
// does not have, since AWS would bill them too. Xen types report no EBS metrics, and the Disk
// metrics cover only an instance store.
func queriesOf(id string, t instanceType) []query {
	all := []query{{id, "CPUUtilization", series.CPUUsed}, {id, "NetworkIn", series.NetworkReceived}, {id, "NetworkOut", series.NetworkSent}}
	if !t.isXen {
		all = append(all, query{id, "EBSReadBytes", series.DiskRead}, query{id, "EBSWriteBytes", series.DiskWritten})
	}
	if t.isXen || !t.lacksStore {
		all = append(all, query{id, "DiskReadBytes", series.DiskRead}, query{id, "DiskWriteBytes", series.DiskWritten})
	}
	return all
}

// Measure requests the metrics that are due, and returns the newest values of all running
// instances.
func (a *region) Measure(ctx context.Context, r *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	w := a.cloudWatch
	defer func() { r.Add(series.BilledCalls, w.pruneAndCountBilled()) }()
	if w == nil {
		return nil
	}

	// Collect the queries of the instances that are due.
	var due []query
	now := w.now()
	metricsPerHour := 0
	requestedAt := make(map[string]time.Time, len(running))
	values := make(map[string]cloud.Values, len(running))
	for _, i := range running {
		queries := queriesOf(i.Key, a.types[i.Size.Type])
		metricsPerHour += len(queries) * int(time.Hour/metricPeriod)
		requestedAt[i.Key] = w.requestedAt[i.Key]
		values[i.Key] = cloud.Values{}
		if now.Sub(requestedAt[i.Key]) >= metricPeriod {
			requestedAt[i.Key] = now
			due = append(due, queries...)
		}
	}
	w.requestedAt = requestedAt

	// The last error stays in force between requests. It ends with a new request, or when no
	// instance runs.
	if len(due) > 0 || len(running) == 0 {
		w.lastErr = nil
	}
	for queries := range slices.Chunk(due, maxQueries) {
		if w.lastErr = w.fetchPoints(ctx, queries, a.detailedMonitoring, now); w.lastErr != nil {
			break
		}
	}

	// Add up the points of each series, and forget the points that no longer count.
	for q, p := range w.points {
		if instanceValues := values[q.instance]; instanceValues != nil && now.Sub(p.at) <= maxPointAge {
			instanceValues[q.series] += p.value
		} else {
			delete(w.points, q)
		}
	}

	if w.lastErr != nil {
		r.MarkUnread("cloudwatch", fmt.Errorf("%w, or set --no-cloudwatch", w.lastErr))
	}
	r.AddFinding("CloudWatch is asked for up to %d metrics an hour, which AWS charges for.", metricsPerHour)
	return values
}

// fetchPoints sends the queries to CloudWatch, and stores the newest point of each. detailed holds
// the IDs of the instances that report each minute.
func (w *cloudWatch) fetchPoints(ctx context.Context, queries []query, detailed map[string]bool, now time.Time) error {
	end := now.UTC().Truncate(time.Minute).Add(time.Minute)
	params := url.Values{"StartTime": {end.Add(-maxPointAge).Format(time.RFC3339)}, "EndTime": {end.Format(time.RFC3339)}}

	byID := map[string]query{}
	divisors := map[query]float64{}      // dividing a point by this gives the series' unit
	latestStart := map[query]time.Time{} // a point whose period starts later is ignored
	for n, q := range queries {
		stat := "Sum"
		divisor := metricPeriod.Seconds()
		switch {
		case q.series == series.CPUUsed:
			stat = "Average"
			divisor = 100
		case detailed[q.instance]: // the newest period lacks some minutes, so a sum would be too low
			stat = "Average"
			divisor = time.Minute.Seconds()
		}

		id := fmt.Sprint("m", n)
		member := fmt.Sprintf("MetricDataQueries.member.%d.", n+1)
		byID[id] = q
		divisors[q] = divisor
		latestStart[q] = end
		if stat == "Sum" { // a sum is too low until its period is over
			latestStart[q] = now.Add(-metricPeriod)
		}
		for name, value := range map[string]string{
			"Id": id, "MetricStat.Stat": stat, "MetricStat.Period": fmt.Sprint(metricPeriod.Seconds()),
			"MetricStat.Metric.Namespace": "AWS/EC2", "MetricStat.Metric.MetricName": q.metric,
			"MetricStat.Metric.Dimensions.member.1.Name": "InstanceId", "MetricStat.Metric.Dimensions.member.1.Value": q.instance,
		} {
			params.Set(member+name, value)
		}
	}

	// Read the pages of the response, and keep the newest usable point of each query.
	var statusErr error
	err := cloud.ForEachPage(func(token string) (int, string, error) {
		if token != "" {
			params.Set("NextToken", token)
		}
		response, err := w.callWithRetry(ctx, "GetMetricData", params)
		page := response.First("GetMetricDataResult")
		if page == nil {
			return 0, "", cmp.Or(err, cloud.MalformedError("AWS"))
		}

		w.billed = append(w.billed, billedCall{at: now, metrics: len(queries)})
		results := page.All("MetricDataResults/member")
		for _, result := range results {
			if status := result.Text("StatusCode"); status != "" && status != "Complete" && status != "PartialData" {
				statusErr = fmt.Errorf("CloudWatch answers %.40s for some metrics; check the IAM policy", w.Sanitise(status))
			}
			q, known := byID[result.Text("Id")]
			times := result.Texts("Timestamps/member")
			values := result.Texts("Values/member")
			for n := 0; known && n < min(len(times), len(values)); n++ {
				// a malformed time gives the zero time, which is too old to count
				at, _ := time.Parse(time.RFC3339, times[n])
				value, err := strconv.ParseFloat(values[n], 64)
				isValid := err == nil && value >= 0 && !math.IsInf(value, 0)
				if isValid && !at.After(latestStart[q]) && !at.Before(w.points[q].at) {
					w.points[q] = point{at: at, value: value / divisors[q]}
				}
			}
		}
		return len(results), page.Text("NextToken"), nil
	})
	return cmp.Or(err, statusErr)
}

// pruneAndCountBilled forgets the calls that are over an hour old, and returns how many metrics the
// remaining calls have requested. w may be nil.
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

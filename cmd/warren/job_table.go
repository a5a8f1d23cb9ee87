package main

import (
	"slices"
	"strings"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
)

// jobTable gives each job one line, of at most so many columns if not 0. Where that is
// tight, times are short and the author is left out; then the longest texts are cut.
func jobTable(r *jobv1.ListJobsResponse, columns int, now time.Time) []string {
	const (
		name      = 1
		machines  = 3
		author    = 4
		created   = 5
		leastWork = 20
		gap       = 2
	)
	newest := map[string]*jobv1.Result{}
	for _, one := range slices.Backward(r.GetResults()) {
		newest[one.GetJob()] = one
	}
	var rows [][]string
	for _, j := range r.GetJobs() {
		counts := countsWithUnreported(j)
		if one := newest[j.GetId()]; one != nil {
			counts = one.GetDevice() + ": " + client.RunWord(one.GetState())
		}
		state := jobStateWord(j.GetState())
		if strings.HasPrefix(j.GetReason(), client.HeldBack) {
			state += " (crisis)"
		}
		rows = append(rows, []string{short(j.GetId()), j.GetTerms().GetName(), state, counts, j.GetAuthor(), clock(millis(j.GetCreated())), j.GetSummary()})
	}
	heading := []string{"ID", "NAME", "STATE", "MACHINES", "AUTHOR", "CREATED", "WORK"}
	rows = appendCustomerColumn(heading, dashed(rows), mapped(r.GetJobs(), (*jobv1.Job).GetCustomers))
	if columns == 0 {
		return layOut(rows, 0)
	}
	workColumn := len(heading) - 1
	// excess is how much too wide the table is, with so much of the work at most.
	excess := func(work int) int {
		widths := fit(rows, 0, gap)
		widths[workColumn] = min(widths[workColumn], work)
		total := gap * (len(widths) - 1)
		for _, w := range widths {
			total += w
		}
		return total - columns
	}
	if excess(leastWork) > 0 {
		for i, j := range r.GetJobs() {
			rows[i+1][created] = dash(timeOrDate(millis(j.GetCreated()), now))
		}
	}
	if excess(leastWork) > 0 {
		dropColumn(rows, author)
		workColumn--
	}
	cut := func(column, by, least int) {
		room := max(fit(rows, 0, gap)[column]-by, least)
		for _, row := range rows {
			row[column] = ruler().Truncate(printable(row[column]), room, "…")
		}
	}
	cut(name, excess(leastWork), 10)
	cut(workColumn, excess(1<<30), 8)
	cut(machines, excess(1<<30), 8)
	if customerColumn := workColumn + 1; customerColumn < len(rows[0]) {
		cut(customerColumn, excess(1<<30), 8)
	}
	return layOut(rows, columns)
}

// timeOrDate is the time of day for today, else the date.
func timeOrDate(t, now time.Time) string {
	switch day := t.Local().Format(time.DateOnly); {
	case t.IsZero():
		return ""
	case day != now.Local().Format(time.DateOnly):
		return day
	}
	return t.Local().Format("15:04")
}

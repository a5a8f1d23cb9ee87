package report

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// Summary is the name of the monthly report for a customer.
const Summary = "summary"

// NoMatch begins the refusal of a summary for a word that stands for nothing. The word follows.
const NoMatch = "no machine matches "

// CustomerOf is the code of the one customer that a selector consists of, or empty.
func CustomerOf(selector []string) string {
	if kind, name := groupOf(strings.Join(selector, " ")); kind == "customer" && len(selector) == 1 {
		return identity.CustomerCode(name)
	}
	return ""
}

// summary resolves the selector, and has a controller make the report from its history.
// Customers are passed on as such, since they may have had other machines in that month.
func (src Source) summary(ctx context.Context, req *fleetv1.RenderReportRequest) (*fleetv1.RenderedReport, error) {
	noMatch := func(word string) error {
		return rpc.Refuse(connect.CodeNotFound, cmp.Or(src.nearMatch(ctx, word), "warren devices"), "%s%.200s", NoMatch, word)
	}
	ask := &fleetv1.RenderSummaryRequest{Request: req, LocalTimezone: localZone()}
	var others []string
	for _, word := range req.GetSelector() {
		if code := CustomerOf([]string{word}); code != "" {
			ask.Customers = append(ask.Customers, code)
		} else {
			others = append(others, word)
		}
	}
	if len(others) > 0 {
		machines, _, err := src.machines(ctx, others)
		if err != nil {
			return nil, err
		}
		if words := unmatched(others, machines); len(words) > 0 || len(machines) == 0 {
			return nil, noMatch(append(words, strings.Join(others, " "))[0])
		}
		ask.Nodes = ids(machines)
	}
	out, err := src.Summaries.Render(ctx, ask)
	for _, code := range ask.GetCustomers() {
		if err != nil && strings.Contains(err.Error()+";", NoMatch+"customer:"+code+";") { // a hint may follow
			return nil, noMatch("customer:" + code)
		}
	}
	return out, err
}

// localZone is the IANA name of this machine's time zone, or empty where it has none.
func localZone() string {
	link, _ := os.Readlink("/etc/localtime") // Windows has none
	_, name, _ := strings.Cut(link, "zoneinfo/")
	name = cmp.Or(strings.TrimPrefix(os.Getenv("TZ"), ":"), name)
	if _, err := time.LoadLocation(name); err != nil {
		return ""
	}
	return name
}

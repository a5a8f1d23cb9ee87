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

// NoMatchPrefix begins the error message of a summary whose selector has a word that matches
// nothing. The word follows the prefix.
const NoMatchPrefix = "no machine matches "

// CustomerOf returns the customer's code if selector consists of exactly one customer, and
// otherwise "".
func CustomerOf(selector []string) string {
	if kind, name := parseGroup(strings.Join(selector, " ")); kind == "customer" && len(selector) == 1 {
		return identity.CustomerCode(name)
	}
	return ""
}

// renderSummary resolves the selector, and has a controller make the summary from its history.
// Customers are not resolved to their machines, since they may have had other machines in the
// summary's month.
func (src Source) renderSummary(ctx context.Context, req *fleetv1.RenderReportRequest) (*fleetv1.RenderedReport, error) {
	noMatch := func(word string) error {
		return rpc.Refuse(connect.CodeNotFound, cmp.Or(src.suggestGroup(ctx, word), "warren devices"), "%s%.200s", NoMatchPrefix, word)
	}

	summaryReq := &fleetv1.RenderSummaryRequest{Request: req, LocalTimezone: localZone()}
	var otherWords []string
	for _, word := range req.GetSelector() {
		if code := CustomerOf([]string{word}); code != "" {
			summaryReq.Customers = append(summaryReq.Customers, code)
		} else {
			otherWords = append(otherWords, word)
		}
	}

	if len(otherWords) > 0 {
		machines, _, err := src.selectMachines(ctx, otherWords)
		if err != nil {
			return nil, err
		}
		if words := unmatchedGroups(otherWords, machines); len(words) > 0 || len(machines) == 0 {
			// Name the first group that matches nothing, or else all the words together.
			return nil, noMatch(append(words, strings.Join(otherWords, " "))[0])
		}
		summaryReq.Nodes = machineIDs(machines)
	}

	out, err := src.Summaries.Render(ctx, summaryReq)
	// If the controller does not know a customer, add a suggestion to its error.
	for _, code := range summaryReq.GetCustomers() {
		// In the message, a semicolon and a hint may follow the code.
		if err != nil && strings.Contains(err.Error()+";", NoMatchPrefix+"customer:"+code+";") {
			return nil, noMatch("customer:" + code)
		}
	}
	return out, err
}

// localZone returns the IANA name of this machine's time zone, or "" if the zone has no such name.
func localZone() string {
	link, _ := os.Readlink("/etc/localtime") // Windows has no such link
	_, name, _ := strings.Cut(link, "zoneinfo/")
	name = cmp.Or(strings.TrimPrefix(os.Getenv("TZ"), ":"), name)
	if _, err := time.LoadLocation(name); err != nil {
		return ""
	}
	return name
}

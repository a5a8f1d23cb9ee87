package redfish

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/internal/server"
	"warren/fleet/poller/kind"
)

// maxPages bounds what one poll reads of a log.
const maxPages = 50

// eventLog is how far a server's log has been read.
type eventLog struct {
	server.Log
	// entries is the path of the log; empty until one is found.
	entries string
	// newest identifies the last entry that was reported.
	newest  string
	omitted int
}

func (l *eventLog) report(r *kind.Reading, entries []server.Entry, err error) {
	switch {
	case err != nil:
		r.Unread("event_log", err)
		r.Found("Its event log could not be read: %v.", err)
	case l.entries == "":
		r.Found("It offers no event log.")
	default:
		l.Add(r, entries)
		r.Omitted["event"] = l.omitted
	}
}

// findLog prefers the log of hardware events to those of logins, boot codes and the like.
func (v *visit) findLog(ctx context.Context, system gjson.Result) (string, error) {
	managers, err := v.each(ctx, system.Get("Links.ManagedBy").Array())
	if len(managers) == 0 && err == nil {
		managers, err = v.collection(ctx, v.root.Get("Managers"))
	}
	errs := []error{err}
	best := 0
	entries := ""
	for _, owner := range append([]gjson.Result{system}, managers...) {
		services, err := v.collection(ctx, owner.Get("LogServices"))
		errs = append(errs, err)
		for _, s := range services {
			rank := 2 + slices.Index([]string{"log", "log1", "standardlog", "platformlog", "eventlog", "sel", "iml"}, strings.ToLower(text(s, "Id")))
			if rank == 1 && text(s, "LogEntryType") == "SEL" {
				rank = 2
			}
			if rank > best && link(s.Get("Entries")) != "" {
				best, entries = rank, link(s.Get("Entries"))
			}
		}
	}
	lacks := func(err error) bool {
		return statusOf(err) == http.StatusNotFound || statusOf(err) == http.StatusForbidden
	}
	if err := cmp.Or(slices.DeleteFunc(errs, lacks)...); err != nil && best < 2 {
		return "", err
	}
	return entries, nil
}

// readLog gives the entries that are newer than the last poll's, oldest first.
func (v *visit) readLog(ctx context.Context, system gjson.Result) (out []server.Entry, err error) {
	l := &v.log
	if l.entries == "" {
		if l.entries, err = v.findLog(ctx, system); l.entries == "" {
			return nil, err
		}
	}
	all, err := v.logPages(ctx)
	if err != nil {
		if statusOf(err) == http.StatusNotFound {
			l.entries = ""
		}
		return nil, err
	}
	fresh, most := all[1+slices.IndexFunc(all, l.isNewest):], server.FirstEntries // all of them, after it was cleared
	if l.Begun {
		most, l.omitted = server.MaxEntries, max(0, len(fresh)-server.MaxEntries)
	}
	entries, err := v.each(ctx, fresh[max(0, len(fresh)-most):])
	if err != nil && statusOf(err) != http.StatusNotFound {
		return nil, err
	}
	l.newest = ""
	if len(all) > 0 {
		l.newest = keyOf(all[len(all)-1])
	}
	for _, e := range entries {
		severity := map[server.Health]string{server.Warning: "warning", server.Failed: "critical"}[healthOf(text(e, "Severity", "MessageSeverity"))]
		out = append(out, server.Entry{ID: idOf(e), Time: text(e, "Created", "EventTimestamp"), Severity: cmp.Or(severity, "info"), Text: text(e, "Message", "MessageId", "Name")})
	}
	return out, nil
}

// logPages gives entries or references to them, oldest first. Of a log that begins with
// its newest, it reads only as many pages as it needs.
func (v *visit) logPages(ctx context.Context) (all []gjson.Result, _ error) {
	for next, pages := v.log.entries, 1; ; pages++ {
		page, err := v.get(ctx, next)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Get("Members").Array()...)
		next = text(page, nextPage)
		descending := len(all) > 1 && later(all[0], all[len(all)-1])
		switch {
		case descending && (next == "" || pages == maxPages || !v.log.Begun || slices.ContainsFunc(all, v.log.isNewest)):
			slices.Reverse(all)
			return all, nil
		case next == "" || len(page.Get("Members").Array()) == 0:
			return all, nil
		case pages == maxPages:
			return nil, fmt.Errorf("it has more than %d pages; clear it on the management controller", maxPages)
		}
	}
}

func idOf(entry gjson.Result) string { return cmp.Or(text(entry, "Id"), path.Base(link(entry))) }

// keyOf has the time, since a log that was cleared uses its IDs again.
func keyOf(entry gjson.Result) string { return idOf(entry) + " " + text(entry, "Created") }

func (l *eventLog) isNewest(entry gjson.Result) bool { return keyOf(entry) == l.newest }

// later goes by IDs where they are numbers, since a controller's clock may have been set back.
func later(a, b gjson.Result) bool {
	x, notX := strconv.ParseUint(idOf(a), 10, 64)
	y, notY := strconv.ParseUint(idOf(b), 10, 64)
	if notX == nil && notY == nil {
		return x > y
	}
	return text(a, "Created") > text(b, "Created")
}

package inventory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/inventory/internal/winfacts"
	"warren/fleet/series"
)

// maxLogged bounds the errors and warnings that are read of one log.
const maxLogged = 1000

// windowsEventLog reads the last day's errors and warnings.
func windowsEventLog(ctx context.Context, req request) (reading, error) {
	var digest winfacts.Digest
	since := req.now.Add(-day)
	for _, log := range []string{"System", "Application"} {
		described := 0
		err := backwardsInLog(ctx, log, "*[System[(Level=1 or Level=2 or Level=3)]]", maxLogged, func(e winfacts.Event, handle uintptr) bool {
			if e.Created.Time.Before(since) {
				return false
			}
			if entry := digest.Add(log, e); entry != nil {
				if entry.Message = knownMessage(entry, req); entry.Message == "" && described < 4*winfacts.MaxEvents {
					described++
					entry.Message = message(e.Provider.Name, handle)
				}
				entry.Message = words(cmp.Or(entry.Message, e.Values()))
			}
			return true
		})
		if err != nil {
			return reading{}, err
		}
	}
	return found(&fleetv1.Inventory{EventLog: digest.Entries()}), nil
}

// knownMessage spares loading a source's texts at each reading.
func knownMessage(e *fleetv1.LoggedEvent, req request) string {
	for _, last := range req.last.Part.GetEventLog() {
		hasSameOrigin := last.GetSource() == e.GetSource() && last.GetLog() == e.GetLog()
		if last.GetTime() == e.GetTime() && last.GetId() == e.GetId() && hasSameOrigin {
			return last.GetMessage()
		}
	}
	return ""
}

// logonLog counts the last hour's logins in the Security log, reading each event once.
type logonLog struct {
	// newest is the last event that was counted.
	newest       winfacts.Event
	good, failed []time.Time
}

func (l *logonLog) read(ctx context.Context, req request) (reading, error) {
	since := req.now.Add(-time.Hour)
	newest := l.newest
	var good, failed []time.Time
	first := true
	query := fmt.Sprintf("*[System[(EventID=%d or EventID=%d)]]", winfacts.LoggedOn, winfacts.LogonFailed)
	err := backwardsInLog(ctx, "Security", query, maxRecords, func(e winfacts.Event, _ uintptr) bool {
		if first {
			newest = e
			first = false
		}
		switch at := e.Created.Time; {
		case at.Before(since) || e.Record == l.newest.Record && at.Equal(l.newest.Created.Time):
			return false
		case e.ID == winfacts.LogonFailed:
			failed = append(failed, at)
		case e.IsLogin():
			good = append(good, at)
		}
		return true
	})
	if err != nil {
		return reading{}, err
	}
	lastHour := func(times []time.Time) []time.Time {
		times = slices.DeleteFunc(times, func(t time.Time) bool { return t.Before(since) || t.Sub(req.now) > readLimit })
		return times[:min(len(times), maxRecords)]
	}
	l.newest = newest
	l.good = lastHour(append(good, l.good...))
	l.failed = lastHour(append(failed, l.failed...))
	var r reading
	successes, failures := auditedLogons()
	if successes {
		r.Gauges = append(r.Gauges, count(series.LoginsLastHour, len(l.good)))
	}
	if failures {
		r.Gauges = append(r.Gauges, count(series.LoginsFailedLastHour, len(l.failed)))
	}
	if !successes || !failures {
		return r, lacking("Windows does not log all logins; set the policy Audit Logon to success and failure")
	}
	return r, nil
}

// auditedLogons tells which logins Windows logs. Where it does not say, that is both, as
// it is by default.
func auditedLogons() (successes, failures bool) {
	logon := windows.GUID{Data1: 0x0cce9215, Data2: 0x69ae, Data3: 0x11d9, Data4: [8]byte{0xbe, 0xd3, 0x50, 0x50, 0x54, 0x50, 0x30, 0x30}}
	var policy *struct { // AUDIT_POLICY_INFORMATION
		_       windows.GUID
		audited uint32
	}
	if available(auditQuerySystemPolicy, auditFree) != nil {
		return true, true
	}
	if ok, _, _ := auditQuerySystemPolicy.Call(uintptr(unsafe.Pointer(&logon)), 1, uintptr(unsafe.Pointer(&policy))); uint8(ok) == 0 || policy == nil {
		return true, true
	}
	successes = policy.audited&1 != 0
	failures = policy.audited&2 != 0
	_, _, _ = auditFree.Call(uintptr(unsafe.Pointer(policy)))
	return successes, failures
}

// backwardsInLog gives at most limit events that match an XPath query, newest first,
// while each wants more. Their handles are valid during the call. Events that cannot be
// read are skipped, unless none can.
func backwardsInLog(ctx context.Context, log, query string, limit int, each func(e winfacts.Event, handle uintptr) bool) error {
	const (
		channelPath = 0x1
		reverse     = 0x200
		patience    = 30_000 // milliseconds
	)
	if err := available(evtQuery, evtNext, evtRender, evtClose); err != nil {
		return err
	}
	runtime.LockOSThread() // a query belongs to the thread that made it
	defer runtime.UnlockOSThread()
	results, _, err := evtQuery.Call(0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(log))), uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(query))), channelPath|reverse)
	if results == 0 {
		return fmt.Errorf("open the %s log: %w", log, pick(errors.Is(err, windows.ERROR_SUCCESS), errNoAnswer, err))
	}
	defer closeEvent(results)
	var unreadable error
	buffer := make([]uint16, 4<<10)
	readable := false
	for more := true; more && limit > 0 && ctx.Err() == nil; {
		var handles [16]uintptr
		var n uint32
		if ok, _, err := evtNext.Call(results, uintptr(len(handles)), uintptr(unsafe.Pointer(&handles)), patience, 0, uintptr(unsafe.Pointer(&n))); ok == 0 {
			if errors.Is(err, windows.ERROR_NO_MORE_ITEMS) {
				break
			}
			return fmt.Errorf("read the %s log: %w", log, err)
		}
		more = n > 0
		for _, handle := range handles[:n] {
			if limit--; more && limit >= 0 {
				var e winfacts.Event
				if e, unreadable = render(handle, &buffer); unreadable == nil {
					more = each(e, handle)
					readable = true
				}
			}
			closeEvent(handle)
		}
	}
	if unreadable != nil && !readable {
		return fmt.Errorf("read the %s log: %w", log, unreadable)
	}
	return ctx.Err()
}

func closeEvent(handle uintptr) { _, _, _ = evtClose.Call(handle) }

func render(handle uintptr, buffer *[]uint16) (winfacts.Event, error) {
	const asXML = 1
	for {
		var used, properties uint32
		ok, _, err := evtRender.Call(0, handle, asXML, uintptr(2*len(*buffer)), uintptr(unsafe.Pointer(&(*buffer)[0])), uintptr(unsafe.Pointer(&used)), uintptr(unsafe.Pointer(&properties)))
		switch {
		case ok != 0:
			return winfacts.ParseEvent(windows.UTF16ToString(*buffer))
		case !errors.Is(err, windows.ERROR_INSUFFICIENT_BUFFER) || int(used) <= 2*len(*buffer):
			return winfacts.Event{}, err
		}
		*buffer = make([]uint16, used/2+1)
	}
}

// message is the event's text in the machine's language; empty where its source has none.
func message(source string, event uintptr) string {
	const ofEvent, longest = 1, 64 << 10
	name, err := windows.UTF16PtrFromString(source)
	if err != nil || available(evtOpenPublisherMetadata, evtFormatMessage) != nil {
		return ""
	}
	texts, _, _ := evtOpenPublisherMetadata.Call(0, uintptr(unsafe.Pointer(name)), 0, 0, 0)
	if texts == 0 {
		return ""
	}
	defer closeEvent(texts)
	for size := uint32(1024); ; {
		buffer := make([]uint16, size)
		needed := uint32(0)
		// A message with a placeholder that cannot be filled in is an error, and still given.
		_, _, _ = evtFormatMessage.Call(texts, event, 0, 0, 0, ofEvent, uintptr(size), uintptr(unsafe.Pointer(&buffer[0])), uintptr(unsafe.Pointer(&needed)))
		if needed <= size || needed > longest {
			return windows.UTF16ToString(buffer)
		}
		size = needed
	}
}

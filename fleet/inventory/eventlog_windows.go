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

// maxEventsPerLog bounds the errors and warnings that are read from one log.
const maxEventsPerLog = 1000

// readWindowsEventLog reads the last day's errors and warnings from the System and Application
// logs.
func readWindowsEventLog(ctx context.Context, req readRequest) (reading, error) {
	var digest winfacts.Digest
	since := req.now.Add(-day)
	for _, log := range []string{"System", "Application"} {
		formattedCount := 0
		err := readLogBackwards(ctx, log, "*[System[(Level=1 or Level=2 or Level=3)]]", maxEventsPerLog, func(e winfacts.Event, handle uintptr) bool {
			if e.Created.Time.Before(since) {
				return false
			}
			// The digest counts events of the same kind in one entry, and returns that entry only
			// when it is new. The entry then needs a message: reuse the one from the last reading,
			// or else format a limited number of new ones. Without a message, show the event's raw
			// values.
			if entry := digest.Add(log, e); entry != nil {
				if entry.Message = previousMessage(entry, req); entry.Message == "" && formattedCount < 4*winfacts.MaxEvents {
					formattedCount++
					entry.Message = formatMessage(e.Provider.Name, handle)
				}
				entry.Message = joinWords(cmp.Or(entry.Message, e.Values()))
			}
			return true
		})
		if err != nil {
			return reading{}, err
		}
	}
	return newReading(&fleetv1.Inventory{EventLog: digest.Entries()}), nil
}

// previousMessage returns the message that the same event had in the last reading, or "". Reusing
// it avoids loading the event source's texts at each reading.
func previousMessage(e *fleetv1.LoggedEvent, req readRequest) string {
	for _, last := range req.last.Part.GetEventLog() {
		hasSameOrigin := last.GetSource() == e.GetSource() && last.GetLog() == e.GetLog()
		if last.GetTime() == e.GetTime() && last.GetId() == e.GetId() && hasSameOrigin {
			return last.GetMessage()
		}
	}
	return ""
}

// logonCounter counts the last hour's logins in the Security log, and reads each event only once.
type logonCounter struct {
	// newest is the last event that was counted.
	newest winfacts.Event
	// succeeded and failed are the times of the last hour's logins, newest first.
	succeeded, failed []time.Time
}

func (c *logonCounter) readLoginCounts(ctx context.Context, req readRequest) (reading, error) {
	// Read back to the last event that was counted, but at most for an hour.
	since := req.now.Add(-time.Hour)
	newest := c.newest
	var succeeded, failed []time.Time
	isFirst := true
	query := fmt.Sprintf("*[System[(EventID=%d or EventID=%d)]]", winfacts.LoggedOn, winfacts.LogonFailed)
	err := readLogBackwards(ctx, "Security", query, maxRecords, func(e winfacts.Event, _ uintptr) bool {
		if isFirst {
			newest = e
			isFirst = false
		}
		switch at := e.Created.Time; {
		case at.Before(since) || e.Record == c.newest.Record && at.Equal(c.newest.Created.Time):
			return false
		case e.ID == winfacts.LogonFailed:
			failed = append(failed, at)
		case e.IsLogin():
			succeeded = append(succeeded, at)
		}
		return true
	})
	if err != nil {
		return reading{}, err
	}

	keepLastHour := func(times []time.Time) []time.Time {
		// Also drop the times that lie in the future by more than a reading can take.
		times = slices.DeleteFunc(times, func(t time.Time) bool { return t.Before(since) || t.Sub(req.now) > readTimeout })
		return times[:min(len(times), maxRecords)]
	}
	c.newest = newest
	c.succeeded = keepLastHour(append(succeeded, c.succeeded...))
	c.failed = keepLastHour(append(failed, c.failed...))

	var r reading
	logsSuccesses, logsFailures := auditedLogons()
	if logsSuccesses {
		r.Gauges = append(r.Gauges, countGauge(series.LoginsLastHour, len(c.succeeded)))
	}
	if logsFailures {
		r.Gauges = append(r.Gauges, countGauge(series.LoginsFailedLastHour, len(c.failed)))
	}
	if !logsSuccesses || !logsFailures {
		return r, unsupportedErrorf("Windows does not log all logins; set the policy Audit Logon to success and failure")
	}
	return r, nil
}

// auditedLogons reports whether Windows logs successful and failed logins. If the audit policy
// cannot be read, it assumes the default, which is to log both.
func auditedLogons() (successes, failures bool) {
	logonSubcategory := windows.GUID{Data1: 0x0cce9215, Data2: 0x69ae, Data3: 0x11d9, Data4: [8]byte{0xbe, 0xd3, 0x50, 0x50, 0x54, 0x50, 0x30, 0x30}}
	var policy *struct { // AUDIT_POLICY_INFORMATION
		_       windows.GUID
		audited uint32
	}

	if requireProcs(auditQuerySystemPolicy, auditFree) != nil {
		return true, true
	}
	if ok, _, _ := auditQuerySystemPolicy.Call(uintptr(unsafe.Pointer(&logonSubcategory)), 1, uintptr(unsafe.Pointer(&policy))); uint8(ok) == 0 || policy == nil {
		return true, true
	}

	successes = policy.audited&1 != 0
	failures = policy.audited&2 != 0
	_, _, _ = auditFree.Call(uintptr(unsafe.Pointer(policy)))
	return successes, failures
}

// readLogBackwards passes the events that match an XPath query to yield, newest first, until yield
// returns false or limit is reached. An event's handle is valid only during its call. Unreadable
// events are skipped; they cause an error only if no event is readable.
func readLogBackwards(ctx context.Context, log, query string, limit int, yield func(e winfacts.Event, handle uintptr) bool) error {
	const (
		channelPath   = 0x1
		reverse       = 0x200
		timeoutMillis = 30_000
	)
	if err := requireProcs(evtQuery, evtNext, evtRender, evtClose); err != nil {
		return err
	}

	runtime.LockOSThread() // a query belongs to the thread that made it
	defer runtime.UnlockOSThread()
	results, _, err := evtQuery.Call(0, uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(log))), uintptr(unsafe.Pointer(windows.StringToUTF16Ptr(query))), channelPath|reverse)
	if results == 0 {
		return fmt.Errorf("open the %s log: %w", log, ifElse(errors.Is(err, windows.ERROR_SUCCESS), errNoAnswer, err))
	}
	defer closeEvent(results)

	var renderErr error
	buffer := make([]uint16, 4<<10)
	anyReadable := false
	for more := true; more && limit > 0 && ctx.Err() == nil; {
		var handles [16]uintptr
		var n uint32
		if ok, _, err := evtNext.Call(results, uintptr(len(handles)), uintptr(unsafe.Pointer(&handles)), timeoutMillis, 0, uintptr(unsafe.Pointer(&n))); ok == 0 {
			if errors.Is(err, windows.ERROR_NO_MORE_ITEMS) {
				break
			}
			return fmt.Errorf("read the %s log: %w", log, err)
		}

		more = n > 0
		for _, handle := range handles[:n] {
			if limit--; more && limit >= 0 {
				var e winfacts.Event
				if e, renderErr = renderEvent(handle, &buffer); renderErr == nil {
					more = yield(e, handle)
					anyReadable = true
				}
			}
			closeEvent(handle)
		}
	}

	if renderErr != nil && !anyReadable {
		return fmt.Errorf("read the %s log: %w", log, renderErr)
	}
	return ctx.Err()
}

func closeEvent(handle uintptr) { _, _, _ = evtClose.Call(handle) }

// renderEvent converts an event's handle to a parsed event. It grows *buffer if necessary.
func renderEvent(handle uintptr, buffer *[]uint16) (winfacts.Event, error) {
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

// formatMessage returns an event's text in the machine's language, or "" if its source has none.
func formatMessage(source string, event uintptr) string {
	const eventMessageFlag, maxLength = 1, 64 << 10
	name, err := windows.UTF16PtrFromString(source)
	if err != nil || requireProcs(evtOpenPublisherMetadata, evtFormatMessage) != nil {
		return ""
	}

	metadata, _, _ := evtOpenPublisherMetadata.Call(0, uintptr(unsafe.Pointer(name)), 0, 0, 0)
	if metadata == 0 {
		return ""
	}
	defer closeEvent(metadata)

	for size := uint32(1024); ; {
		buffer := make([]uint16, size)
		needed := uint32(0)
		// Ignore the error: if a placeholder cannot be filled in, the call fails but still returns
		// the message.
		_, _, _ = evtFormatMessage.Call(metadata, event, 0, 0, 0, eventMessageFlag, uintptr(size), uintptr(unsafe.Pointer(&buffer[0])), uintptr(unsafe.Pointer(&needed)))
		if needed <= size || needed > maxLength {
			return windows.UTF16ToString(buffer)
		}
		size = needed
	}
}

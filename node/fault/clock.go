package fault

import "time"

// SetClock is the hint for a machine whose clock is wrong.
const SetClock = "set the clock that is wrong: timedatectl set-ntp true on Linux, w32tm /resync on Windows"

// ClockReading formats a time for a message about wrong clocks.
func ClockReading(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// BeforeAuthor returns the error for a short-lived signed request that is refused because this
// machine's clock shows a time before the request's author became a technician.
func BeforeAuthor(author string, now time.Time) *Error {
	return New(Denied, "the clock of the machine that got the request shows %s, which is before %s became a technician", ClockReading(now), author).Try(SetClock)
}

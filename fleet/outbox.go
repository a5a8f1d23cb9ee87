package fleet

// Lane is one kind of what a machine reports. Lanes do not wait for each other.
type Lane string

// The lanes of monitoring and jobs. Each feature declares the bounds of its own.
const (
	Samples   Lane = "samples"
	Inventory Lane = "inventory"
	Packages  Lane = "packages"
	Events    Lane = "events"
	Results   Lane = "results"
	// PolledResults are the results of jobs on the devices of device sets.
	PolledResults Lane = "polled-results"
)

// Outbox takes what a machine reports and brings it to the controllers.
type Outbox interface {
	// Put returns once the entry is on disk; from then on it arrives, each
	// controller counts it once, and within its lane in order. It does not wait
	// for a controller. Where the lane is full its oldest entries make room; the
	// inventory and packages lanes keep only the newest. While the disk fails, entries
	// wait in memory. A lane that is declared lossless returns an error in both cases.
	// Safe for concurrent use; the caller may reuse entry.
	Put(lane Lane, entry []byte) error
}

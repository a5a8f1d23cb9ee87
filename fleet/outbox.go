package fleet

// Lane names one kind of report that a machine sends. Each lane is a separate queue, so lanes do
// not wait for each other.
type Lane string

// The lanes of monitoring and jobs. The feature that uses a lane declares its size limits.
const (
	Samples   Lane = "samples"
	Inventory Lane = "inventory"
	Packages  Lane = "packages"
	Events    Lane = "events"
	Results   Lane = "results"
	// PolledResults are the results of jobs on the devices of device sets.
	PolledResults Lane = "polled-results"
)

// Outbox queues a machine's reports and delivers them to the controllers.
type Outbox interface {
	// Put queues an entry, and returns once it is on disk. It does not wait for a controller. Each
	// controller then gets the entry exactly once, and in order within its lane.
	//
	// If the lane is full, its oldest entries are dropped; the inventory and packages lanes keep
	// only the newest entry. While the disk fails, entries wait in memory. In a lane that is
	// declared lossless, Put returns an error in both cases instead.
	//
	// Put is safe for concurrent use, and the caller may reuse entry.
	Put(lane Lane, entry []byte) error
}

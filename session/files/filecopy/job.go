package filecopy

import "fmt"

// maxSources bounds the total length of a job's sources, in bytes.
const maxSources = 16 << 20

// maxTaken limits the number of entries in Names.
const maxTaken = 100_000

// Names is a set of names of files and links in a target folder. A command that copies from several
// machines uses it, so that a later source does not overwrite an earlier one.
type Names map[string]bool

// Job says what `warren cp` copies from a sender to a receiver. An interrupted job is resumed in
// another attempt. Paths use slashes. A relative path starts at the working folder of the sender or
// receiver that it belongs to.
type Job struct {
	// Sources are paths. A source that does not exist is treated as a shell pattern.
	Sources []string
	Target  string
	// Recursive allows folders.
	Recursive bool
	// Follow copies what a source links to. Links inside folders are never followed.
	Follow bool
	// IntoFolder requires Target to be an existing folder.
	IntoFolder bool
	// Preserve gives a replaced file the source's mode. Otherwise it keeps its own.
	Preserve bool
	// Count measures the sources first, for the totals in Status.
	Count bool
}

// Validate refuses a job that exceeds the protocol's limits.
func (j Job) Validate() error {
	longest := len(j.Target)
	total := 0
	for _, s := range j.Sources {
		longest = max(longest, len(s))
		total = total + len(s) + headerSize
	}

	if longest > maxPath {
		return fmt.Errorf("a path has %d bytes; the limit is %d", longest, maxPath)
	}
	if total > maxSources {
		return fmt.Errorf("the list of sources has %d bytes; the limit is %d", total, maxSources)
	}
	return nil
}

// placement says how the target path is interpreted. It is decided once for all attempts, because
// the first attempt may create a folder or a link of that name.
type placement int64

const (
	undecided    placement = iota
	insideTarget           // sources keep their names
	asTarget               // the only source gets the target's name
)

// endpointJob is the sender's or the receiver's part of a job. Neither learns the other's folders.
type endpointJob struct {
	Job
	receive    bool // it is the receiver's part
	placement  placement
	key        [keySize]byte // for this attempt's digests
	lineage    fileIDs       // for the sender: the target folder and its ancestors, which it must not copy
	takenNames Names         // for the receiver: names in use; if set, it reports the names that it adds
}

func (job endpointJob) writeFrames(w *frameWriter) error {
	for _, s := range job.Sources {
		w.begin(frameSource).putText(s).end()
	}
	for name := range job.takenNames {
		w.begin(frameTaken).putText(name).end()
	}

	w.begin(frameJob).putFlag(job.receive).putText(job.Target).
		putNumber(int64(job.placement)).putBytes(job.key[:]).
		putFlag(job.Recursive).putFlag(job.Follow).putFlag(job.IntoFolder).putFlag(job.Count).
		putText(string(job.lineage)).putFlag(job.takenNames != nil).putFlag(job.Preserve).end()
	return w.flush()
}

func readEndpointJob(r *frameReader) (job endpointJob, _ error) {
	taken := Names{}
	for total := 0; total <= maxSources; {
		t, err := r.nextFrame()
		if err != nil {
			return job, err
		}

		switch t {
		case frameSource:
			s := r.readText()
			job.Sources = append(job.Sources, s)
			total = total + len(s) + headerSize
		case frameTaken:
			taken[r.readText()] = true
			if len(taken) > maxTaken {
				return job, protocolError("too many names")
			}
		case frameJob:
			job.receive = r.readFlag()
			job.Target = r.readText()
			job.placement = placement(r.readCount())
			job.key = [keySize]byte(r.readBytes(keySize))
			job.Recursive = r.readFlag()
			job.Follow = r.readFlag()
			job.IntoFolder = r.readFlag()
			job.Count = r.readFlag()
			job.lineage = fileIDs(r.readText())
			if r.readFlag() {
				job.takenNames = taken
			}
			job.Preserve = r.readOptionalFlag()
			return job, r.err
		default:
			return job, protocolError("frame type %d before the job", t)
		}
	}
	return job, protocolError("too many sources")
}

// targetState says how much of a file the receiver already has. The sender asks by offering the
// file before it sends any contents.
type targetState int64

const (
	hasNothing   targetState = iota
	hasPart                  // the partial file of an earlier attempt
	hasWhole                 // a file of the same size and modification time
	offerRefused             // the receiver cannot write the file, and has reported why
)

// answer is the receiver's reply to an offer. length and sum describe the data that it already has.
type answer struct {
	state  targetState
	length int64
	sum    checksum
}

func (a answer) writeFrame(w *frameWriter) {
	w.begin(frameAnswer).putNumber(int64(a.state))
	if a.state == hasPart || a.state == hasWhole {
		w.putNumber(a.length).putBytes(a.sum[:])
	}
	w.end()
}

func readAnswer(r *frameReader) answer {
	a := answer{state: targetState(r.readCount())}
	if a.state == hasPart || a.state == hasWhole {
		a.length = r.readCount()
		a.sum = checksum(r.readBytes(sumSize))
	}
	return a
}

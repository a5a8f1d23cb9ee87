package filecopy

import "fmt"

// maxSources bounds the total length of a job's sources, in bytes.
const maxSources = 16 << 20

// maxTaken bounds Names.
const maxTaken = 100_000

// Names are those of files and links in a target folder.
type Names map[string]bool

// Job says what to copy. Paths use slashes; relative ones start at the working
// folder of their end.
type Job struct {
	// Sources are paths, or shell patterns where no such path exists.
	Sources []string
	Target  string
	// Recursive allows folders.
	Recursive bool
	// Follow copies what a source links to. Links inside folders are never followed.
	Follow bool
	// IntoFolder requires Target to be an existing folder.
	IntoFolder bool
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

// placement is what the target path means. It is decided once for all attempts,
// because the first may create a folder or a link of that name.
type placement int64

const (
	undecided    placement = iota
	insideTarget           // sources keep their names
	asTarget               // the only source gets the target's name
)

// order is one end's part of a job. Neither learns the other's folders.
type order struct {
	Job
	receive   bool
	placement placement
	key       [keySize]byte
	lineage   marks // of the target, for the sender
	taken     Names // for the receiver, which then reports the names that it takes
}

func (o order) write(w *frameWriter) error {
	for _, s := range o.Sources {
		w.begin(frameSource).text(s).end()
	}
	for name := range o.taken {
		w.begin(frameTaken).text(name).end()
	}
	w.begin(frameJob).flag(o.receive).text(o.Target).number(int64(o.placement)).raw(o.key[:]).
		flag(o.Recursive).flag(o.Follow).flag(o.IntoFolder).flag(o.Count).text(string(o.lineage)).flag(o.taken != nil).end()
	return w.flush()
}

func readOrder(r *frameReader) (o order, _ error) {
	taken := Names{}
	for total := 0; total <= maxSources; {
		t, err := r.next()
		if err != nil {
			return o, err
		}
		switch t {
		case frameSource:
			s := r.text()
			o.Sources = append(o.Sources, s)
			total = total + len(s) + headerSize
		case frameTaken:
			taken[r.text()] = true
			if len(taken) > maxTaken {
				return o, violation("too many names")
			}
		case frameJob:
			o.receive = r.flag()
			o.Target = r.text()
			o.placement = placement(r.count())
			o.key = [keySize]byte(r.raw(keySize))
			o.Recursive = r.flag()
			o.Follow = r.flag()
			o.IntoFolder = r.flag()
			o.Count = r.flag()
			o.lineage = marks(r.optionalText())
			if len(r.rest) > 0 && r.flag() {
				o.taken = taken
			}
			return o, r.err
		default:
			return o, violation("frame type %d before the job", t)
		}
	}
	return o, violation("too many sources")
}

// holding is what the receiver has of an offered file.
type holding int64

const (
	holdsNothing holding = iota
	holdsPart
	holdsWhole // a file of the same size and modification time
	refuses    // it has reported why
)

type answer struct {
	holding holding
	length  int64
	sum     sum
}

func (a answer) write(w *frameWriter) {
	w.begin(frameAnswer).number(int64(a.holding))
	if a.holding == holdsPart || a.holding == holdsWhole {
		w.number(a.length).raw(a.sum[:])
	}
	w.end()
}

func readAnswer(r *frameReader) answer {
	a := answer{holding: holding(r.count())}
	if a.holding == holdsPart || a.holding == holdsWhole {
		a.length, a.sum = r.count(), sum(r.raw(sumSize))
	}
	return a
}

package rule

import (
	"maps"
	"reflect"
)

// formerDiskSummary is what DiskFull says in the copies that people have made of older default rules.
const formerDiskSummary = "{{ $labels.mount }} on {{ $labels.device }} is {{ $value | humanizePercentage }} full"

// IsCopyOf reports whether a rule is a default rule that nobody has changed.
func (r *Rule) IsCopyOf(original *Rule) bool {
	written := r.Rule
	if written.Alert == "DiskFull" && written.Annotations["summary"] == formerDiskSummary {
		written.Annotations = maps.Clone(written.Annotations)
		written.Annotations["summary"] = original.Annotations["summary"]
	}
	return reflect.DeepEqual(written, original.Rule)
}

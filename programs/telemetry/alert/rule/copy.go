package rule

import (
	"maps"
	"reflect"
)

// formerDiskSummary is the summary of DiskFull in older default rules, and so in the copies that
// people have made of those.
const formerDiskSummary = "{{ $labels.mount }} on {{ $labels.device }} is {{ $value | humanizePercentage }} full"

// IsCopyOf reports whether r is an unchanged copy of the default rule original.
func (r *Rule) IsCopyOf(original *Rule) bool {
	written := r.Rule
	if written.Alert == "DiskFull" && written.Annotations["summary"] == formerDiskSummary {
		written.Annotations = maps.Clone(written.Annotations)
		written.Annotations["summary"] = original.Annotations["summary"]
	}
	return reflect.DeepEqual(written, original.Rule)
}

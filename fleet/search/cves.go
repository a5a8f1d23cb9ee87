package search

import (
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// cvesPath is the field of a machine's vulnerabilities, which is no part of its inventory's JSON.
const cvesPath = "cves"

func cvesField() field {
	return field{cvesPath, "known vulnerabilities that are open, such as CVE-2023-4911", value{"list", Lists, func(d *Device) ref.Val {
		if d.OpenCVEs == nil {
			return nil
		}

		cves, isComplete := d.OpenCVEs()
		list := types.NewStringList(types.DefaultTypeAdapter, cves)
		switch {
		case isComplete:
			return list
		case len(cves) == 0:
			return nil
		}
		return partialList{list}
	}}}
}

// partialList is a list that may lack elements. Whether it contains one that it lacks is unknown.
type partialList struct{ traits.Lister }

// Contains implements traits.Container.
func (l partialList) Contains(element ref.Val) ref.Val {
	if found := l.Lister.Contains(element); found != types.False {
		return found
	}
	return types.NewUnknown(0, nil)
}

package offboard

import (
	"context"
	"slices"

	"warren/node/host"
)

// featureSteps returns a step for each feature that ends things in a stage.
func (c *customer) featureSteps(stage host.Stage) (steps []step) {
	for _, f := range c.features {
		if f.Offboarding.Left == nil || f.Offboarding.Stage != stage {
			continue
		}
		steps = append(steps, func(ctx context.Context, p *plan) error {
			items, err := f.Offboarding.Left(ctx, c.forFeatures())
			if err != nil {
				return err
			}
			p.addFeatureItems(items)
			return nil
		})
	}
	return steps
}

// addFeatureFiles lets each feature add its files to the export.
func (e *export) addFeatureFiles(ctx context.Context) error {
	for _, f := range e.features {
		if f.Offboarding.Export == nil {
			continue
		}
		if err := f.Offboarding.Export(ctx, e.forFeatures(), e.addFile); err != nil {
			return err
		}
	}
	return nil
}

// planFeatureItems adds to the plan what the leaving technician has signed in each feature.
func (h *handOver) planFeatureItems(ctx context.Context) error {
	for _, f := range h.features {
		if f.Offboarding.Signed == nil {
			continue
		}
		items, err := f.Offboarding.Signed(ctx, h.technician.Name)
		if err != nil {
			return err
		}

		ofNamesake := func(it host.Item) bool {
			if it.Signer == nil {
				return !h.holdsName()
			}
			return !h.hasKey(it.Signer)
		}
		h.plan.addFeatureItems(slices.DeleteFunc(items, ofNamesake))
	}
	return nil
}

// forFeatures returns the customer as other features see them.
func (c *customer) forFeatures() host.Customer {
	return host.Customer{Code: c.code, HasDevice: c.hasDevice, SelectsOwnSite: c.selectsOwnSite, Erase: c.erase}
}

func (p *plan) addFeatureItems(items []host.Item) {
	for _, it := range items {
		if it.End == nil {
			p.keep(it.Shown)
		} else {
			p.add(it.Shown, it.End)
		}
	}
}

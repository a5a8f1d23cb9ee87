package offboard

import (
	"context"

	"warren/node/host"
)

// declared gives a step for each feature that ends things in a stage.
func (c *customer) declared(stage host.Stage) (steps []func(context.Context, *step) error) {
	for _, f := range c.features {
		if f.Offboarding.Left == nil || f.Offboarding.Stage != stage {
			continue
		}
		steps = append(steps, func(ctx context.Context, s *step) error {
			items, err := f.Offboarding.Left(ctx, c.forFeatures())
			s.addDeclared(items)
			return err
		})
	}
	return steps
}

// declared adds the files of all features.
func (e *export) declared(ctx context.Context) error {
	for _, f := range e.features {
		if f.Offboarding.Export == nil {
			continue
		}
		if err := f.Offboarding.Export(ctx, e.forFeatures(), e.file); err != nil {
			return err
		}
	}
	return nil
}

// declared lists what the technician has signed in all features.
func (h *handOver) declared(ctx context.Context) error {
	for _, f := range h.features {
		if f.Offboarding.Signed == nil {
			continue
		}
		items, err := f.Offboarding.Signed(ctx, h.from.Name)
		if err != nil {
			return err
		}
		h.addDeclared(items)
	}
	return nil
}

func (c *customer) forFeatures() host.Customer {
	return host.Customer{Code: c.code, HasDevice: c.hasDevice, SelectsOwnSite: c.selectsOwnSite, Erase: c.erase}
}

func (s *step) addDeclared(items []host.Item) {
	for _, it := range items {
		if it.End == nil {
			s.left = append(s.left, it.Shown)
		} else {
			s.add(it.Shown, it.End)
		}
	}
}

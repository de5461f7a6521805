package main

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/CycloneDX/cyclonedx-go"
)

// writeBill writes the bill of materials of all binaries. It says what their build information
// says, which "go version -m warren" prints, and names the shell of the image.
func (r *release) writeBill() error {
	bom := cyclonedx.NewBOM()
	self := cyclonedx.Component{
		BOMRef: "warren", Type: cyclonedx.ComponentTypeApplication, Name: "warren", Version: r.version,
		Description: "AMQP 0-9-1 message broker", PackageURL: "pkg:golang/github.com/warrenmq/warren@v" + r.version,
		Licenses: &cyclonedx.Licenses{{License: &cyclonedx.License{ID: "Apache-2.0"}}},
	}
	bom.Metadata = &cyclonedx.Metadata{Timestamp: r.time.Format("2006-01-02T15:04:05Z"), Component: &self}
	var components []cyclonedx.Component
	var uses []string
	for _, m := range r.modules {
		ref := "pkg:golang/" + m.path + "@" + m.version
		properties := []cyclonedx.Property{}
		if m.sum != "" {
			properties = append(properties, cyclonedx.Property{Name: "warren:go.sum", Value: m.sum})
		}
		for _, p := range m.platforms {
			properties = append(properties, cyclonedx.Property{Name: "warren:platform", Value: p.String()})
		}
		components = append(components, cyclonedx.Component{
			BOMRef: ref, Type: cyclonedx.ComponentTypeLibrary, Name: m.path, Version: m.version, PackageURL: ref, Properties: &properties,
			Licenses: &cyclonedx.Licenses{{License: &cyclonedx.License{ID: m.licence}}},
		})
		uses = append(uses, ref)
	}
	components = append(components, shellComponents(r.shells)...)
	bom.Components = &components
	bom.Dependencies = &[]cyclonedx.Dependency{{Ref: "warren", Dependencies: &uses}}
	id := sha256.Sum256(fmt.Appendf(nil, "%s %v", r.version, uses))
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80 // a UUID of version 8, which is free in the rest
	h := hex.EncodeToString(id[:16])
	bom.SerialNumber = "urn:uuid:" + h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
	return r.create("warren_"+r.version+".cdx.json", func(w io.Writer) error {
		return cyclonedx.NewBOMEncoder(w, cyclonedx.BOMFileFormatJSON).SetPretty(true).Encode(bom)
	})
}

package config

import "github.com/warrenmq/warren/internal/core/status"

func compatibilitySettings() []Setting {
	product := setting("compatibility.product", "NAME", "product name that the broker announces; some clients use it to decide which features to use")
	product.set = func(c *Config, values []string) error {
		c.Compatibility.Product = values[0]
		return status.CheckProduct(values[0])
	}
	product.get = func(c *Config) any { return c.Compatibility.Product }

	version := setting("compatibility.version", "N.N.N", "version of RabbitMQ that the broker announces")
	version.set = func(c *Config, values []string) error {
		c.Compatibility.Version = values[0]
		return status.CheckVersion(values[0])
	}
	version.get = func(c *Config) any { return c.Compatibility.Version }
	return []Setting{product, version}
}

package mgmt

import (
	"net/http"

	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/metrics"
	"github.com/warrenmq/warren/internal/mgmt/settings"
)

// handlers maps methods to the handlers of a path.
type handlers map[string]func(*request) error

func (a *API) add(path string, need httpapi.Access, hs handlers) {
	for method, h := range hs {
		a.Handle(method, path, need, func(r *httpapi.Request) error { return h(&request{r, a}) })
	}
}

func (a *API) get(path string, need httpapi.Access, h func(*request) error) {
	a.add(path, need, handlers{http.MethodGet: h})
}

func (a *API) post(path string, need httpapi.Access, h func(*request) error) {
	a.add(path, need, handlers{http.MethodPost: h})
}

// addRoutes adds every path, relative to /api. If two paths match, the first one is used.
func (a *API) addRoutes() {
	type r = *request
	a.get("overview", httpapi.Manage, r.overview)
	a.get("whoami", httpapi.Manage, r.whoami)
	a.get("whoami/permissions", httpapi.Manage, r.ownPermissions)
	a.get("version", httpapi.Anybody, r.version)
	a.get("extensions", httpapi.Manage, r.extensions)
	a.get("doctor", httpapi.Manage, r.examine)
	a.get("log", httpapi.Administer, r.logTail) // it tells of users and permissions, which only administrators may see
	a.get("openapi.json", httpapi.Anybody, r.openAPI)
	a.get("nodes", httpapi.Monitor, r.listNodes)
	a.get("nodes/*", httpapi.Monitor, r.getNode)
	a.get("nodes/*/memory", httpapi.Monitor, r.nodeMemory)
	a.get("nodes/*/memory/relative", httpapi.Monitor, r.nodeMemoryShares)
	a.get("cluster", httpapi.Monitor, r.getCluster)
	a.add("cluster/*", httpapi.Administer, handlers{http.MethodPut: r.putClusterNode, http.MethodDelete: r.deleteClusterNode})
	a.post("rebalance/queues", httpapi.Administer, r.rebalance)
	a.add("auth/attempts/*", httpapi.Monitor, handlers{
		http.MethodGet: r.loginAttempts, http.MethodDelete: r.resetLoginAttempts})
	a.add("auth/attempts/*/source", httpapi.Monitor, handlers{
		http.MethodGet: r.noSources, http.MethodDelete: r.resetLoginAttempts})
	a.get("auth/hash_password/*", httpapi.Administer, r.hashPassword)

	a.get("vhosts", httpapi.Manage, r.listVHosts)
	a.get("vhosts/*", httpapi.Administer, r.getVHost)
	a.get("vhosts/*/connections", httpapi.Manage, r.listVHostConnections)
	a.get("vhosts/*/channels", httpapi.Manage, r.listVHostChannels)

	a.get("connections", httpapi.Manage, r.listConnections)
	a.add("connections/*", httpapi.Manage, handlers{
		http.MethodGet: r.getConnection, http.MethodDelete: r.closeConnection})
	a.add("connections/username/*", httpapi.Manage, handlers{
		http.MethodGet: r.listUserConnections, http.MethodDelete: r.closeUserConnections})
	a.get("connections/*/channels", httpapi.Manage, r.listConnectionChannels)
	a.get("channels", httpapi.Manage, r.listChannels)
	a.get("channels/*", httpapi.Manage, r.getChannel)
	a.get("consumers", httpapi.Manage, r.listConsumers)
	a.get("consumers/*", httpapi.Manage, r.listVHostConsumers)

	a.get("exchanges", httpapi.Manage, r.listExchanges)
	a.get("exchanges/*", httpapi.Manage, r.listVHostExchanges)
	a.add("exchanges/*/*", httpapi.Manage, handlers{
		http.MethodGet: r.getExchange, http.MethodPut: r.putExchange, http.MethodDelete: r.deleteExchange})
	a.get("exchanges/*/*/bindings/source", httpapi.Manage, r.exchangeSource)
	a.get("exchanges/*/*/bindings/destination", httpapi.Manage, r.exchangeDestination)
	a.post("exchanges/*/*/publish", httpapi.Manage, r.publishMessage)

	a.get("queues", httpapi.Manage, r.listQueues)
	a.get("queues/detailed", httpapi.Manage, r.listQueuesDetailed)
	a.get("queues/*", httpapi.Manage, r.listVHostQueues)
	a.get("users/*/queues", httpapi.Manage, r.listUserQueues)
	a.add("queues/*/*", httpapi.Manage, handlers{
		http.MethodGet: r.getQueue, http.MethodPut: r.putQueue, http.MethodDelete: r.deleteQueue})
	a.get("queues/*/*/bindings", httpapi.Manage, r.queueBindings)
	a.add("queues/*/*/contents", httpapi.Manage, handlers{http.MethodDelete: r.purge})
	a.post("queues/*/*/get", httpapi.Manage, r.getMessages)

	a.get("queues/quorum/*/*/status", httpapi.Manage, r.quorumStatus)
	a.post("queues/quorum/*/*/replicas/add", httpapi.Administer, r.addReplica)
	a.add("queues/quorum/*/*/replicas/delete", httpapi.Administer, handlers{http.MethodDelete: r.deleteReplica})
	a.post("queues/quorum/replicas/on/*/grow", httpapi.Administer, r.growReplicas)
	a.add("queues/quorum/replicas/on/*/shrink", httpapi.Administer, handlers{http.MethodDelete: r.shrinkReplicas})

	a.get("bindings", httpapi.Manage, r.listBindings)
	a.get("bindings/*", httpapi.Manage, r.listVHostBindings)
	for end, kind := range map[string]exchange.DestKind{"q": exchange.Queue, "e": exchange.Exchange} {
		a.add("bindings/*/e/*/"+end+"/*", httpapi.Manage, handlers{
			http.MethodGet: pairBindings(kind), http.MethodPost: postBinding(kind)})
		a.add("bindings/*/e/*/"+end+"/*/*", httpapi.Manage, handlers{
			http.MethodGet: oneBinding(kind), http.MethodDelete: deleteBinding(kind)})
	}

	exporter := a.Metrics()
	for _, path := range metrics.Paths() {
		a.HandleLargePage(path, exporter.Page)
	}
	a.HandlePage("/metrics", exporter.Page) // totals only: a few kilobytes, however many queues there are
	a.HandlePage("/livez", a.live)
	a.HandlePage("/readyz", a.ready)
	a.get("config/effective", httpapi.Administer, r.effectiveConfig)
	a.post("warren/drain", httpapi.Administer, r.startDraining)
	a.post("warren/undrain", httpapi.Administer, r.stopDraining)
	a.post("warren/suspend", httpapi.Administer, r.suspend)
	a.post("warren/reopen-log", httpapi.Administer, r.reopenLog)
	a.add("warren/runtime", httpapi.Administer, handlers{http.MethodGet: r.runtimeSettings, http.MethodPut: r.changeRuntimeSettings})
	a.post("queues/*/*/actions", httpapi.Manage, r.queueAction)
	for _, path := range []string{"", "/relative", "/*", "/*/relative"} {
		a.get("nodes/*/memory/ets"+path, httpapi.Monitor, r.noTables)
	}
	for _, path := range []string{"reset", "reset/*"} {
		a.add(path, httpapi.Administer, handlers{http.MethodDelete: r.resetStatistics})
	}
	a.addSettingRoutes()
	a.addHealthRoutes()
	a.addShovelRoutes()
}

// addSettingRoutes adds the paths for settings and permissions, and those for features
// that this broker does not have.
func (a *API) addSettingRoutes() {
	type r = *request
	settings.AddRoutes(a.Router, settings.Config{
		Store: a.Settings, Logger: a.Logger, NodeName: a.NodeName, DefaultQueueType: a.DefaultQueueType, Exchange: a.Topology.Exchange, Policies: a.Policies, Shovels: a.Shovels != nil})
	for _, path := range []string{"definitions", "all-configuration", "definitions/*"} {
		a.add(path, httpapi.Administer, handlers{
			http.MethodGet: r.exportDefinitions, http.MethodPost: r.importDefinitions, http.MethodDelete: r.forgetDefinitions})
		a.AllowDryRun(path, http.MethodPost)
	}

	a.get("feature-flags", httpapi.Manage, r.listFeatureFlags)
	a.add("feature-flags/*/enable", httpapi.Administer, handlers{http.MethodPut: r.enableFeatureFlag})
	a.get("deprecated-features", httpapi.Manage, r.listDeprecatedFeatures)
	a.get("deprecated-features/used", httpapi.Manage, r.emptyList)
}

func (a *API) addHealthRoutes() {
	type r = *request
	for _, name := range []string{"alarms", "local-alarms"} {
		a.get("health/checks/"+name, httpapi.Manage, r.alarms)
	}
	a.get("health/checks/is-in-service", httpapi.Manage, r.inService)
	a.get("health/checks/ready-to-serve-clients", httpapi.Manage, r.inService)
	a.get("health/checks/virtual-hosts", httpapi.Manage, r.working)
	a.get("health/checks/node-is-quorum-critical", httpapi.Manage, r.quorumCritical)
	a.get("health/checks/reached-target-cluster-size", httpapi.Manage, r.healthy)
	a.get("health/checks/below-node-connection-limit", httpapi.Manage, r.connectionLimit)
	a.get("health/checks/metadata-store/initialized", httpapi.Manage, r.healthy)
	a.get("health/checks/metadata-store/initialized/with-data", httpapi.Manage, r.healthy)
	a.get("health/checks/certificate-expiration/*/*", httpapi.Manage, r.certificates)
	for _, scope := range []string{"all-vhosts", "vhost/*"} {
		path := "health/checks/quorum-queues-without-elected-leaders/" + scope
		a.get(path, httpapi.Manage, r.leaders)
		a.get(path+"/pattern/*", httpapi.Manage, r.leaders)
	}
	a.get("health/checks/port-listener/*", httpapi.Manage, r.portListener)
	a.get("health/checks/protocol-listener/*", httpapi.Manage, r.protocolListener)
	a.get("healthchecks/node", httpapi.Manage, r.working)
	a.get("healthchecks/node/*", httpapi.Manage, r.nodeHealth)
	a.get("aliveness-test/*", httpapi.Manage, r.alive)
}

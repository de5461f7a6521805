// Package charts tests the Helm chart. It is a module of its own, because Helm and the types of
// Kubernetes are nothing that programs with the toolkit should have to know.
package charts

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	certmanager "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"

	"github.com/warrenmq/warren/internal/cli/config"
)

// objects are the decoded objects by kind, and by name where there are several.
type objects map[string]any

// render renders the chart as "helm install shop" does, and decodes each object as Kubernetes does:
// a field that its type does not have is an error.
func render(t *testing.T, values string) (objects, error) {
	t.Helper()
	chart, err := loader.Load("warren")
	if err != nil {
		t.Fatal(err)
	}
	given, err := loader.LoadValues(strings.NewReader(values))
	if err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(chart, given, common.ReleaseOptions{Name: "shop", Namespace: "prod", IsInstall: true}, common.DefaultCapabilities)
	if err != nil {
		return nil, err
	}
	files, err := engine.Render(chart, all)
	if err != nil {
		return nil, err
	}
	found := objects{}
	for name, text := range files {
		if filepath.Ext(name) != ".yaml" {
			continue
		}
		for _, part := range strings.Split(text, "\n---\n") {
			var kind struct {
				Kind     string
				Metadata struct{ Name string }
			}
			if err := yaml.Unmarshal([]byte(part), &kind); err != nil {
				t.Fatalf("%s: %v\n%s", name, err, part)
			}
			if kind.Kind == "" {
				continue // nothing was rendered
			}
			object, ok := map[string]any{
				"Secret": &corev1.Secret{}, "Service": &corev1.Service{}, "StatefulSet": &appsv1.StatefulSet{},
				"NetworkPolicy": &networkingv1.NetworkPolicy{}, "PodDisruptionBudget": &policyv1.PodDisruptionBudget{},
				"ServiceMonitor": &monitoring.ServiceMonitor{}, "Certificate": &certmanager.Certificate{},
			}[kind.Kind]
			if !ok {
				t.Fatalf("%s: the kind %q", name, kind.Kind)
			}
			if err := yaml.UnmarshalStrict([]byte(part), object); err != nil {
				t.Errorf("%s: %v\n%s", name, err, part)
			}
			if kind.Kind == "Secret" {
				kind.Kind += " " + kind.Metadata.Name
			}
			found[kind.Kind] = object
		}
	}
	return found, nil
}

const everything = `
auth: {password: "quote \" and # hash"}
config: |
  [limits]
  heartbeat = "30s"
image: {pullSecrets: [registry]}
env: [{name: WARREN_LOG_FORMAT, value: json}]
managementHosts: [mq.example.com]
tls: {issuerRef: {name: ca, kind: ClusterIssuer}, clientCerts: optional}
persistence: {storageClass: fast}
service: {type: LoadBalancer, annotations: {a: b}}
metrics: {serviceMonitor: {enabled: true, labels: {release: prometheus}}}
networkPolicy:
  enabled: true
  clients: [{podSelector: {matchLabels: {app: shop}}}]
  monitors: [{namespaceSelector: {matchLabels: {name: monitoring}}}]
podDisruptionBudget: {enabled: true}
podAnnotations: {a: b}
priorityClassName: high
nodeSelector: {disk: ssd}
tolerations: [{key: queue, operator: Exists}]
affinity: {nodeAffinity: {}}
`

// TestChart renders the chart with different values and configures a broker as the Pod would.
func TestChart(t *testing.T) {
	for _, c := range []struct {
		name, values string
		kinds        int
		listen       string // all addresses of the broker
	}{
		{"little", `auth: {password: secret}`, 3, ":5672 :15672 :15692"},
		{"existing secret", `auth: {existingSecret: mine}`, 2, ":5672 :15672 :15692"},
		{"everything", everything, 8, ":5672 :15672 :5671 :15671 :15692"},
		{"TLS only", `{auth: {password: secret}, tls: {secretName: cert, only: true, clientCerts: required}}`, 3, ":5671 :15671 :15692"},
		{"rabbitmq.conf", "auth: {password: secret}\nconfigFile: rabbitmq.conf\nconfig: heartbeat = 30", 4, ":5672 :15672 :15692"},
	} {
		t.Run(c.name, func(t *testing.T) {
			found, err := render(t, c.values)
			if err != nil {
				t.Fatal(err)
			}
			if len(found) != c.kinds {
				t.Errorf("%d objects, want %d", len(found), c.kinds)
			}
			set := found["StatefulSet"].(*appsv1.StatefulSet)
			pod := set.Spec.Template.Spec
			checkVolumes(t, found, set)
			var ports []string
			names := map[string]bool{}
			for _, p := range pod.Containers[0].Ports {
				ports = append(ports, fmt.Sprintf(":%d", p.ContainerPort))
				names[p.Name] = true
			}
			if got := listenOf(t, found, pod); !slices.Equal(got, ports) || strings.Join(got, " ") != c.listen {
				t.Errorf("the broker listens on %v, the Pod has the ports %v, want %s", got, ports, c.listen)
			}
			if !names[pod.Containers[0].LivenessProbe.HTTPGet.Port.StrVal] {
				t.Error("the probes ask a port that there is not")
			}
			for _, p := range found["Service"].(*corev1.Service).Spec.Ports {
				if !names[p.TargetPort.StrVal] {
					t.Errorf("the Service leads to the port %s, which there is not", p.TargetPort.StrVal)
				}
			}
		})
	}
}

// checkVolumes: each mount has its volume, and each Secret that the chart makes is there.
func checkVolumes(t *testing.T, found objects, set *appsv1.StatefulSet) {
	t.Helper()
	var volumes, mounts []string
	for _, v := range set.Spec.Template.Spec.Volumes {
		volumes = append(volumes, v.Name)
		if v.Name == "config" && found["Secret "+v.Secret.SecretName] == nil {
			t.Errorf("there is no Secret %s", v.Secret.SecretName)
		}
	}
	for _, c := range set.Spec.VolumeClaimTemplates {
		volumes = append(volumes, c.Name)
	}
	for _, m := range set.Spec.Template.Spec.Containers[0].VolumeMounts {
		mounts = append(mounts, m.Name)
	}
	slices.Sort(volumes)
	slices.Sort(mounts)
	if !slices.Equal(volumes, mounts) {
		t.Errorf("the volumes %v are mounted as %v", volumes, mounts)
	}
}

// listenOf configures a broker as the Pod would, and returns where it listens.
func listenOf(t *testing.T, found objects, pod corev1.PodSpec) (addresses []string) {
	t.Helper()
	env := map[string]string{}
	for _, v := range pod.Containers[0].Env {
		env[v.Name] = v.Value
		if v.ValueFrom != nil {
			ref := v.ValueFrom.SecretKeyRef
			env[v.Name] = "from outside"
			if secret, ok := found["Secret "+ref.Name].(*corev1.Secret); ok {
				env[v.Name] = secret.StringData[ref.Key]
			}
		}
		if known := slices.ContainsFunc(config.Settings(), func(s config.Setting) bool { return s.Env == v.Name }); !known &&
			v.Name != config.FileEnv && !strings.HasPrefix(v.Name, "RABBITMQ_DEFAULT_") {
			t.Errorf("the broker does not know the variable %s", v.Name)
		}
	}
	c, err := config.Load(config.Sources{
		Getenv: func(name string) (string, bool) { v, ok := env[name]; return v, ok },
		Read: func(name string) ([]byte, error) {
			if secret, ok := found["Secret shop-warren-config"].(*corev1.Secret); ok && filepath.Dir(name) == "/etc/warren" {
				return []byte(secret.StringData[filepath.Base(name)]), nil
			}
			return nil, os.ErrNotExist
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if u := c.Users[0]; u.Name != env["RABBITMQ_DEFAULT_USER"] || u.Password != env["RABBITMQ_DEFAULT_PASS"] || u.Name == "" || u.Password == "" {
		t.Errorf("the first user is %s", u.Name)
	}
	if env[config.FileEnv] != "" && c.Limits.Heartbeat.Seconds() != 30 {
		t.Error("the configuration file has no effect")
	}
	addresses = append(addresses, c.Listen...)
	if c.Management != "" {
		addresses = append(addresses, c.Management)
	}
	if c.TLS.Cert != "" {
		addresses = append(append(addresses, c.TLS.Listen...), c.TLS.Management)
	}
	return append(addresses, c.Metrics)
}

// TestChartRefuses: values that cannot work are refused with a reason.
func TestChartRefuses(t *testing.T) {
	for values, want := range map[string]string{
		`{}`: "set auth.password",
		`{auth: {password: secret}, replicas: 3}`:       "replicas",
		`{auth: {password: secret}, tls: {only: true}}`: "TLS needs a certificate",
	} {
		if _, err := render(t, values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", values, err)
		}
	}
}

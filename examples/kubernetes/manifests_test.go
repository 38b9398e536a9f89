//go:build manifests

// The types of the Kubernetes API and a static build take a minute to compile, so only "make manifests" runs these.

package main

import (
	"bytes"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// manifests are the files in the directory, as the API server reads them: an unknown field is an error.
type manifests struct {
	service    corev1.Service
	set        appsv1.StatefulSet
	deployment appsv1.Deployment
	pdb        policyv1.PodDisruptionBudget
	network    networkingv1.NetworkPolicy
	api        corev1.Service
	monitor    PodMonitor
}

// PodMonitor has the fields of the Prometheus Operator's type that the manifest uses.
type PodMonitor struct {
	metav1.TypeMeta
	Metadata metav1.ObjectMeta
	Spec     struct {
		JobLabel            string
		Selector            metav1.LabelSelector
		PodMetricsEndpoints []struct{ Port string }
	}
}

func read(t *testing.T) *manifests {
	t.Helper()
	m := &manifests{}
	known := map[string]any{
		"service.yaml": &m.service, "pdb.yaml": &m.pdb, "networkpolicy.yaml": &m.network,
		"statefulset/statefulset.yaml": &m.set, "deployment/deployment.yaml": &m.deployment,
		"service-api.yaml": &m.api, "monitoring/podmonitor.yaml": &m.monitor,
	}
	shared, _ := filepath.Glob("manifests/*.yaml")
	workloads, _ := filepath.Glob("manifests/*/*.yaml")
	if n := len(shared) + len(workloads); n != len(known) {
		t.Errorf("%d files, %d are checked", n, len(known))
	}
	for name, into := range known {
		text, err := os.ReadFile(filepath.Join("manifests", name))
		if err == nil {
			err = yaml.UnmarshalStrict(text, into)
		}
		if kind := reflect.TypeOf(into).Elem().Name(); err != nil || !bytes.Contains(text, []byte("\nkind: "+kind+"\n")) {
			t.Fatalf("%s is no %s: %v", name, kind, err)
		}
	}
	return m
}

// What has to fit to what.
func TestManifests(t *testing.T) {
	m := read(t)
	svc, claim, surge := m.service.Spec, m.set.Spec.VolumeClaimTemplates[0], m.deployment.Spec.Strategy.RollingUpdate
	scratch, room := m.deployment.Spec.Template.Spec.Volumes[0].EmptyDir, m.deployment.Spec.Template.Spec.Containers[0].Resources
	facts := map[string]bool{
		"the service is the one of the set":             m.service.Name == m.set.Spec.ServiceName,
		"the service is headless":                       svc.ClusterIP == corev1.ClusterIPNone,
		"nodes find each other before they are ready":   svc.PublishNotReadyAddresses,
		"all pods of the set are created at once":       m.set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement,
		"as many pods as the program says":              *m.set.Spec.Replicas == 3 && *m.deployment.Spec.Replicas == 3,
		"one pod at a time may be taken away":           m.pdb.Spec.MaxUnavailable.IntValue() == 1,
		"the volume is large enough":                    claim.Spec.Resources.Requests.Storage().Cmp(resource.MustParse("256Mi")) >= 0,
		"no limit evicts a pod before its disk is full": scratch.SizeLimit == nil && room.Limits.StorageEphemeral().IsZero(),
		"a pod without a volume has as much room":       room.Requests.StorageEphemeral().Equal(*claim.Spec.Resources.Requests.Storage()),
		"a new pod comes before an old one goes":        surge.MaxSurge.IntValue() == 1 && surge.MaxUnavailable.IntValue() == 0,
		"only the Deployment is ephemeral": len(m.set.Spec.Template.Spec.Containers[0].Args) == 0 &&
			slices.Equal(m.deployment.Spec.Template.Spec.Containers[0].Args, []string{"-ephemeral"}),
	}
	for kind, template := range map[string]corev1.PodTemplateSpec{"StatefulSet": m.set.Spec.Template, "Deployment": m.deployment.Spec.Template} {
		pod, con, ports := template.Spec, template.Spec.Containers[0], map[string]string{}
		for _, p := range con.Ports {
			ports[p.Name] = fmt.Sprint(":", p.ContainerPort)
		}
		selects := func(labels map[string]string) bool { return reflect.DeepEqual(labels, template.Labels) }
		env := map[string]corev1.EnvVar{}
		for _, v := range con.Env {
			env[v.Name] = v
		}
		heap, memory := resource.MustParse(strings.TrimSuffix(env["GOMEMLIMIT"].Value, "B")), con.Resources.Limits.Memory()
		nodesOnly := m.network.Spec.Ingress[0]
		for what, ok := range map[string]bool{
			"the program listens at the ports":                       ports["cluster"] == flag.Lookup("listen").DefValue && ports["http"] == flag.Lookup("http").DefValue,
			"it looks for the service":                               con.Env[0].Name == "CHRONOS_PEERS" && con.Env[0].Value == m.service.Name+ports["cluster"],
			"its directory is on the volume":                         filepath.Dir(flag.Lookup("dir").DefValue) == con.VolumeMounts[0].MountPath,
			"the selectors select the pods":                          selects(svc.Selector) && selects(m.pdb.Spec.Selector.MatchLabels) && selects(m.network.Spec.PodSelector.MatchLabels),
			"only nodes reach the cluster's port":                    nodesOnly.Ports[0].Port.StrVal == "cluster" && selects(nodesOnly.From[0].PodSelector.MatchLabels),
			"a small service fits, with room outside the heap":       heap.Cmp(resource.MustParse("256Mi")) >= 0 && heap.Cmp(*memory) < 0,
			"no pod is evicted for memory that it has not asked for": con.Resources.Requests.Memory().Equal(*memory),
			"no pod starts without a place for backups":              con.EnvFrom[0].SecretRef.Name == "chronos-backups" && con.EnvFrom[0].SecretRef.Optional == nil,
			"the votes are spread over machines":                     env["CHRONOS_ZONE"].ValueFrom.FieldRef.FieldPath == "spec.nodeName",
			"only the pod itself reaches the API":                    strings.HasPrefix(flag.Lookup("admin").DefValue, "127.0.0.1:"),
			"there is time to end in order":                          *pod.TerminationGracePeriodSeconds > 25,
			"the pod asks nothing of the API":                        !*pod.AutomountServiceAccountToken,
			"nobody is root":                                         *pod.SecurityContext.RunAsNonRoot && *con.SecurityContext.ReadOnlyRootFilesystem,
			"the liveness probe asks the program":                    con.LivenessProbe.HTTPGet.Path == "/livez" && con.LivenessProbe.HTTPGet.Port.StrVal == "http",
			"the readiness probe asks the program":                   con.ReadinessProbe.HTTPGet.Path == "/readyz" && con.ReadinessProbe.HTTPGet.Port.StrVal == "http",
		} {
			facts[kind+": "+what] = ok
		}
	}
	for what, ok := range facts {
		if !ok {
			t.Errorf("not so: %s", what)
		}
	}
}

func TestClientsAndPrometheusReachThePods(t *testing.T) {
	m := read(t)
	service, monitor, clients := m.api.Spec, m.monitor.Spec, m.network.Spec.Ingress[2]
	for kind, pod := range map[string]corev1.PodTemplateSpec{"StatefulSet": m.set.Spec.Template, "Deployment": m.deployment.Spec.Template} {
		ports := map[string]string{}
		for _, p := range pod.Spec.Containers[0].Ports {
			ports[p.Name] = fmt.Sprint(":", p.ContainerPort)
		}
		token := pod.Spec.Containers[0].Env[3]
		for what, ok := range map[string]bool{
			"the URL is http://chronos-api":    m.api.Name == "chronos-api" && service.Ports[0].Port == 80,
			"the service leads to the API":     reflect.DeepEqual(service.Selector, pod.Labels) && ports[service.Ports[0].TargetPort.StrVal] == *api,
			"clients get only ready pods":      !service.PublishNotReadyAddresses && service.ClusterIP == "",
			"labeled clients may connect":      ports[clients.Ports[0].Port.StrVal] == *api && clients.From[0].PodSelector.MatchLabels["chronos-client"] == "true",
			"clients have their own token":     token.Name == "CHRONOS_CLIENT_TOKEN" && token.ValueFrom.SecretKeyRef.Key == "client-token",
			"annotations lead to the metrics":  pod.Annotations["prometheus.io/scrape"] == "true" && ":"+pod.Annotations["prometheus.io/port"] == *web,
			"the monitor leads to the metrics": reflect.DeepEqual(monitor.Selector.MatchLabels, pod.Labels) && ports[monitor.PodMetricsEndpoints[0].Port] == *web,
			"the job is that of the alerts":    pod.Labels[monitor.JobLabel] == "chronos",
		} {
			if !ok {
				t.Errorf("not so: %s: %s", kind, what)
			}
		}
	}
}

// The program is built as the Dockerfile says. It prints the secret that the manifests name.
func TestImage(t *testing.T) {
	pod := read(t).set.Spec.Template.Spec
	dockerfile, err := os.ReadFile("Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	if user := fmt.Sprintf("\nUSER %d:%d\n", *pod.SecurityContext.RunAsUser, *pod.SecurityContext.FSGroup); !bytes.Contains(dockerfile, []byte(user)) {
		t.Errorf("the image lacks %q", user)
	}
	program := filepath.Join(t.TempDir(), "chronos")
	build := regexp.MustCompile(`RUN (.*go build.*) -o /chronos \.`).FindSubmatch(dockerfile)
	if out, err := exec.CommandContext(t.Context(), "sh", "-c", string(build[1])+" -o "+program+" .").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	var printed corev1.Secret
	out, err := exec.CommandContext(t.Context(), program, "-secret").Output()
	if err == nil {
		err = yaml.UnmarshalStrict(out, &printed)
	}
	env := pod.Containers[0].Env[1]
	text := printed.StringData[env.ValueFrom.SecretKeyRef.Key]
	if key, _ := base64.StdEncoding.DecodeString(text); err != nil || printed.Name != env.ValueFrom.SecretKeyRef.Name || env.Name != "CHRONOS_SECRETS" || len(key) != 32 {
		t.Fatalf("-secret: %v\n%s", err, out)
	}
	if env = pod.Containers[0].Env[2]; env.Name != "CHRONOS_TOKEN" || len(printed.StringData[env.ValueFrom.SecretKeyRef.Key]) < 26 {
		t.Errorf("-secret has no token for %s", env.Name)
	}
	if token := printed.StringData["client-token"]; len(token) < 26 || token == printed.StringData["token"] {
		t.Error("-secret has no separate token for clients")
	}
}

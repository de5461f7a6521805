package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cluster"
	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/platform/certificate"
)

// askTimeout is how long a node has for its answer.
const askTimeout = 3 * time.Second

// ClusterCommand is "warren cluster".
func ClusterCommand() *cobra.Command {
	return command.NewGroup(&cobra.Command{
		Use:   "cluster COMMAND",
		Short: "Show or change the nodes of a cluster, or rescue its data",
		Long: `These commands show and change the nodes of a cluster that warren serve --cluster runs,
and rescue data when too many nodes are lost.`,
		Example: `  warren cluster status --config /etc/warren/warren.toml
  warren cluster add d=10.0.0.4:5679 --config /etc/warren/warren.toml`,
	}, clusterStatusCommand(), clusterAddCommand(), clusterReplaceCommand(), clusterRemoveCommand(), clusterTransferCommand(), clusterRecoverCommand(), clusterExtractCommand())
}

// clusterSettings are the settings of a cluster for a command.
type clusterSettings struct{ file string }

// flags adds their flags, and those of the settings with these keys.
func (s *clusterSettings) flags(cmd *cobra.Command, keys ...string) {
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&s.file, "config", "", "`FILE` with the configuration of a node [$"+config.FileEnv+"]")
	addSettings(cmd.Flags(), slices.DeleteFunc(config.Settings(), func(s config.Setting) bool {
		return !strings.HasPrefix(s.Key, "cluster.") && !slices.Contains(keys, s.Key)
	}))
}

// load returns the configuration. It need not say which node this is, unless the command is about one.
func (s *clusterSettings) load(cmd *cobra.Command, aboutOne bool) (*config.Config, error) {
	given := givenSettings(cmd)
	nodes := given["cluster"]
	if nodes == nil {
		nodes = []string{os.Getenv("WARREN_CLUSTER_NODES")}
	}
	_, known := given["cluster-node"]
	if !aboutOne && !known && s.file == "" && os.Getenv(config.FileEnv) == "" && os.Getenv("WARREN_CLUSTER_NODE") == "" {
		given["cluster-node"] = firstNode(nodes) // it does not matter here
	}
	c, err := config.Load(config.Sources{RabbitDir: rabbitDir(), File: s.file, Getenv: os.LookupEnv, Flags: given})
	if err == nil && !c.Cluster.On() {
		err = errors.New("there is no cluster in the configuration: give the node's file with --config, or its nodes with --cluster")
	}
	if err != nil {
		return nil, &command.UsageError{Text: err.Error()}
	}
	return c, nil
}

// firstNode returns the name of the first node in a list.
func firstNode(nodes []string) []string {
	name, _, _ := strings.Cut(strings.Join(nodes, ","), "=")
	return []string{name}
}

func clusterStatusCommand() *cobra.Command {
	var settings clusterSettings
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of every node",
		Long: `Status shows which node of a cluster leads, and how much of the log each node has.
It needs the configuration of a node, for the addresses and certificates that the
nodes use to talk to each other. The exit status is 0 if all nodes answer and belong
to the cluster, and 1 otherwise.`,
		Example: `  warren cluster status --config /etc/warren/warren.toml
  warren cluster status --cluster a=127.0.0.1:5679,b=127.0.0.1:5680,c=127.0.0.1:5681`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := settings.load(cmd, false)
			if err != nil {
				return err
			}
			return clusterStatus(cmd.Context(), &c.Cluster, asJSON, cmd.OutOrStdout())
		},
	}
	settings.flags(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// nodeAnswer is what one node has said.
type nodeAnswer struct {
	Node    string          `json:"node"`
	Address string          `json:"address"`
	Status  *replica.Status `json:"status,omitempty"`
	Error   string          `json:"error,omitempty"`
}

func (a *nodeAnswer) works() bool {
	return a.Status != nil && (a.Status.Role == "leader" || a.Status.Role == "follower")
}

// nodesTLS returns what a command needs to connect to nodes, nil without TLS.
func nodesTLS(c *config.Cluster) (*tls.Config, error) {
	if c.Cert == "" {
		return nil, nil
	}
	return certificate.Client{CAFile: c.CA, CertFile: c.Cert, KeyFile: c.Key}.Config()
}

// askNodes asks all nodes of a cluster: those in the configuration, unless they were removed, and those that were added
// since.
func askNodes(ctx context.Context, c *config.Cluster, client *tls.Config) (answers []nodeAnswer) {
	ask := func(name, address string) {
		a := nodeAnswer{Node: name, Address: address}
		asked, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		if s, err := cluster.Ask(asked, address, client); err != nil {
			a.Error = err.Error()
		} else {
			a.Status = &s
		}
		answers = append(answers, a)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Nodes)) {
		ask(name, c.Nodes[name])
	}
	// The node that has applied the most entries has the latest view of the cluster.
	applied := func(a nodeAnswer) uint64 {
		if !a.works() {
			return 0
		}
		return a.Status.Applied
	}
	best := slices.MaxFunc(answers, func(a, b nodeAnswer) int { return cmp.Compare(applied(a), applied(b)) })
	if !best.works() {
		return answers
	}
	belongs := func(name string) bool {
		return slices.ContainsFunc(best.Status.Members, func(m replica.Member) bool { return m.Name == name })
	}
	answers = slices.DeleteFunc(answers, func(a nodeAnswer) bool { return !belongs(a.Node) })
	for _, m := range best.Status.Members {
		// The configuration may have the address of a machine that was replaced.
		i := slices.IndexFunc(answers, func(a nodeAnswer) bool { return a.Node == m.Name })
		if i >= 0 && (answers[i].Status != nil || answers[i].Address == m.Address) {
			continue
		}
		if i >= 0 {
			answers = slices.Delete(answers, i, i+1)
		}
		ask(m.Name, m.Address)
	}
	slices.SortFunc(answers, func(a, b nodeAnswer) int { return cmp.Compare(a.Node, b.Node) })
	return answers
}

func clusterStatus(ctx context.Context, c *config.Cluster, asJSON bool, out io.Writer) error {
	client, err := nodesTLS(c)
	if err != nil {
		return err
	}
	answers := askNodes(ctx, c, client)
	well := 0
	for _, a := range answers {
		if a.works() {
			well++
		}
	}
	if asJSON {
		err = json.NewEncoder(out).Encode(answers)
	} else {
		err = printAnswers(out, answers)
	}
	if err == nil && well < len(answers) {
		err = fmt.Errorf("%d of %d nodes are healthy", well, len(answers))
	}
	return err
}

func printAnswers(out io.Writer, answers []nodeAnswer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "node\taddress\trole\tleader\tterm\tapplied\tversion")
	for _, a := range answers {
		if a.Status == nil {
			fmt.Fprintf(w, "%s\t%s\tno answer\t\t\t\t\n", a.Node, a.Address)
			continue
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%d\t%s\n", a.Node, a.Address, a.Status.Role, a.Status.Leader, a.Status.Term, a.Status.Applied, a.Status.Program)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, a := range answers {
		if a.Status == nil {
			fmt.Fprintf(out, "node %s does not answer: %s\n", a.Node, a.Error)
			continue
		}
		if a.Status.Role != "leader" {
			continue
		}
		for _, m := range a.Status.Members {
			if m.CopyBytes > 0 {
				fmt.Fprintf(out, "node %s is getting a copy of all data: %d %% of %d MiB\n", m.Name, 100*m.Copied/m.CopyBytes, m.CopyBytes>>20)
			}
		}
	}
	return nil
}

"""test_message_cost.py: runs MessageBenchmarks, which counts allocations and, with ETCD_BENCH=1, checks timings."""

from harness.workloads.bench import MARKS

pytestmark = MARKS


def test_encoding_and_decoding_messages_allocates_no_unnecessary_memory(run):
    done = run("MessageBenchmarks")
    print(done.stdout)
    assert done.returncode == 0

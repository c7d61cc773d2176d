"""A JVM runs with ZGC, which keeps its heap in a memfd of the maximum heap size."""

import shutil
import subprocess

import pytest
from images import fault, job, without_image

SOURCE = """
public class Churn {
    public static void main(String[] arguments) throws Exception {
        System.out.println("ready");
        int[][] live = new int[256][];
        for (int round = 0; ; round++) {
            for (int i = 0; i < 4096; i++) {
                live[i % 256] = new int[2048];
                live[i % 256][0] = round + i % 256;
            }
            System.gc();
            Thread.sleep(round < 2 ? 1500 : 999_000);
            for (int i = 0; i < 256; i++) {
                if (live[i][0] != round + i) throw new AssertionError();
            }
            System.out.println("verified " + live[0].hashCode());
        }
    }
}
"""


def java(*options, **keys):
    return without_image(job(run=[shutil.which("java"), "-XX:+UseZGC", *options], **keys))


@pytest.mark.slow
def test_collections_reproduce_across_restarts_and_checkpoints(project):
    subprocess.run(["javac", project.write("Churn.java", SOURCE)], check=True)
    options = ["-Xmx2g", "-Xms8m", "-XX:ZUncommitDelay=1", "-Xlog:gc,gc+heap", "-cp", "{here}"]
    program = java(*options, "Churn", kind="service", ready={"line": "^ready"})
    faults = [fault({"crash": "app"}, at=4)]
    output = "\n".join(project.run(program, warm_up={"seed": 1}, fault=faults, preemptions=False))
    assert output.count("ready") == 2 and output.count("verified") == 4 and "Uncommitted" in output
    cold = [project.hashes("--seed", str(seed))[0] for seed in (2, 3)]
    assert project.hashes("--seeds", "1..3")[1:] == cold


def test_only_the_committed_heap_counts_as_memory(project):
    project.run(java("-Xmx16g", "-version"))
    assert "memory_mib" in project.error(java("-Xms5g", "-Xmx5g", "-version"), code=6)

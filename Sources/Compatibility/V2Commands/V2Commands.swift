// V2Commands.swift: the `etcdctl` commands for the legacy v2 API. START HERE.
//
// Many guides still show these commands. To use them, set the environment variable ETCDCTL_API=2 and start the server
// with `--enable-v2`. The v2 API has files and directories instead of a flat keyspace, and it uses plain HTTP and JSON:
//
//     etcdctl set /color blue      PUT /v2/keys/color  value=blue      {"action":"set","node":{"key":"/color",...}}
//     etcdctl ls /                 GET /v2/keys/                       {"action":"get","node":{"nodes":[...]}}
//
// `--debug` prints each request as a curl command. The output matches etcdctl 3.4, and so do the exit codes:
//
//     1   invalid arguments, or any error in a `member` command
//     2   couldn't connect
//     3   unknown command
//     4   the server rejected the request
//     5   the cluster is unhealthy
//
// SHOWN BY  Tests/Processes/Compatibility/test_v2_commands.py, which runs the same command lines with both tools
// READ NEXT  V2Syntax.swift

internal import CommandTree
internal import EtcdAPI
internal import Files
internal import V2API

package enum V2Commands {
    private static let tool = Tool(
        "etcdctl", "A command line client for etcd's v2 API",
        version: "etcdctl version: \(EtcdVersion.text)\nAPI version: 2\n", variablePrefix: "ETCDCTL_",
        nonFlagVariables: ["ETCDCTL_API"], hasFormats: false,
        flags: V2Connection.flags + [
            Flag("output", short: "o", .text, initial: "simple", "the output format: simple, extended or json")
        ],
        commands: keyCommands + watchCommands + memberCommands + [.backup(withV3: false)])

    /// Runs the command given on the command line, then exits.
    package static func main() -> Never {
        ThisProcess.prepare()
        do throws(UnknownCommand) {
            let words = try tool.normalized(ThisProcess.arguments.map { ShellWords.text($0) })
            ThisProcess.exit(tool.run(words, environment: ThisProcess.environment))
        } catch {
            StandardStream.error.write("No help topic for '\(error.name)'\n")
            if ["user", "role", "auth"].contains(error.name) {
                StandardStream.error.write(LegacyAuth.replacement + "\n")
            } else if StandardStream.error.isTerminal {
                StandardStream.error.write("ETCDCTL_API=2 selects the v2 commands. `etcdctl --help` lists them.\n")
            }
            ThisProcess.exit(3)
        }
    }
}

/// Why a command failed. etcdctl 3.4 prefixes some errors with "Error: " and prints others as they are.
enum V2Failure: Error {
    /// A request has failed. Commands for keys treat this as `labelled` with the exit code 4, all others as `plain`.
    case request(String)
    /// Printed after "Error: ".
    case labelled(String, exitCode: Int32)
    /// Printed as is, with exit code 1.
    case plain(String)

    var text: String {
        switch self {
        case .request(let text), .labelled(let text, _), .plain(let text): text
        }
    }
}

extension Command {
    /// Defines a v2 command. `isForKeys` selects how a failed request is reported (see `V2Failure`).
    static func v2(
        _ name: String, taking arguments: String = "", _ about: String, flags: [Flag] = [], example: String,
        isForKeys: Bool = false, run action: @escaping @Sendable (Invocation) throws(V2Failure) -> Void
    ) -> Command {
        Command(name, taking: arguments, about, flags: flags, example: "etcdctl \(example)") {
            (invocation) throws(CommandFailure) in
            do throws(V2Failure) { try action(invocation) } catch {
                // The added space matches etcdctl 3.4, which prints two after "Error:".
                switch error {
                case .labelled(let text, let code): throw CommandFailure(text.isEmpty ? "" : " " + text, exitCode: code)
                case .request(let text) where isForKeys: throw CommandFailure(" " + text, exitCode: 4)
                case .request(let text), .plain(let text):
                    StandardStream.error.write(text + "\n")
                    throw CommandFailure(exitCode: 1)
                }
            }
        }
    }
}

func printLines(_ lines: [String]) { OutputBuffer.write { output in for line in lines { output.line(line) } } }

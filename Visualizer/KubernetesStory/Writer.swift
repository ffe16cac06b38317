// Writer.swift: who made a write, how sure we are, and why we think so.
//
// Several programs write Kubernetes objects, all through the API server. Clients such as kubectl say what should run,
// controllers create the objects needed for that, the scheduler assigns each pod to a node, and that node's kubelet
// runs it. The stored data doesn't always say which one made a write, so we keep the evidence and show it to the user.
//
// READ NEXT  WriterInference.swift

/// Whether the object names its writer, we deduced the writer, or we can't tell.
enum Certainty: String, CaseIterable {
    case recorded, inferred, unknown
}

/// The program that we attribute a write to.
struct Writer {
    /// The kinds of program, in the order they appear from left to right in a diagram.
    enum Role: Comparable { case client, apiServer, controller, scheduler, kubelet }

    enum Program: Equatable {
        case kubectl
        /// Any other client, with the name it has in `managedFields`.
        case client(String)
        case unknownClient
        case apiServer
        case controller(kind: String)
        /// One of kube-controller-manager's controllers, if we can't tell which.
        case controllerManager
        case garbageCollector
        case scheduler
        case kubelet
    }

    let program: Program
    var certainty = Certainty.inferred
    let evidence: Evidence

    /// The title of this writer's lane, which is its column in a diagram.
    var lane: String {
        switch program {
        case .kubectl: "kubectl"
        case .client(let manager): manager
        case .unknownClient: "unknown client"
        case .apiServer: "API server"
        case .controller(let kind): "\(kind) controller"
        case .controllerManager: "controller manager"
        case .garbageCollector: "garbage collector"
        case .scheduler: "scheduler"
        case .kubelet: "kubelet"
        }
    }

    var role: Role {
        switch program {
        case .kubectl, .client, .unknownClient: .client
        case .apiServer: .apiServer
        case .controller, .controllerManager, .garbageCollector: .controller
        case .scheduler: .scheduler
        case .kubelet: .kubelet
        }
    }

    /// Whether a person may have typed the command.
    var mayBePerson: Bool { program == .kubectl || program == .unknownClient }

    /// The writer as the subject of a sentence, such as "kubectl" or "the scheduler".
    var name: String {
        if certainty == .unknown { return "a client" }
        return role == .client ? lane : "the \(lane)"
    }

    static func unknown(_ evidence: Evidence) -> Writer {
        Writer(program: .unknownClient, certainty: .unknown, evidence: evidence)
    }

    static func controller(_ kind: String, _ evidence: Evidence) -> Writer {
        Writer(program: .controller(kind: kind), evidence: evidence)
    }

    /// Attributes another write to the same program by inference. An unknown writer stays unknown.
    func inferred(_ evidence: Evidence) -> Writer {
        Writer(program: program, certainty: certainty == .unknown ? .unknown : .inferred, evidence: evidence)
    }
}

extension Writer {
    /// What we base an attribution on, or why we have none.
    enum Evidence: Equatable {
        case notExamined

        // Creations and updates
        case fieldManager(name: String)
        case controllerManagerAndKind
        case noFieldManager
        case unreadableValue
        case podBinding
        case addressAllocation
        case defaultServiceAccount
        case previousFieldManager
        case routineFieldRemoval

        // Deletions
        case anonymousDeletion
        case terminatingNamespace(revision: Int)
        case deletedService
        case deletedOwner
        case deletionEvent(revision: Int)
        case emptiedNamespace
        case garbageCollectorFinalizer
        case otherFinalizer
        case stoppedContainers
        case sameDeleteRequest

        // Rejected writes (WriteConflict.swift)
        case failedComparison
        case probableRetry
        case hypothetical

        var explanation: String {
            switch self {
            case .notExamined: ""
            case .fieldManager(let name): "`managedFields` names \(name)."
            case .controllerManagerAndKind:
                "`managedFields` names kube-controller-manager. "
                    + "The specific controller is inferred from the kind and the owner."
            case .noFieldManager: "`managedFields` does not name the writer of this change."
            case .unreadableValue: "The value cannot be read, so the writer is unknown."
            case .podBinding: "A pod binding doesn't identify the writer, but binding is the scheduler's job."
            case .addressAllocation: "Only the API server assigns addresses."
            case .defaultServiceAccount: "No field has a manager. This controller gives each namespace this account."
            case .previousFieldManager: "A removed field has no manager. This one had set it."
            case .routineFieldRemoval: "A removed field has no manager. Such changes are this controller's job."
            case .anonymousDeletion: "A deletion doesn't identify the writer."
            case .terminatingNamespace(let revision): "Its namespace has been terminating since revision \(revision)."
            case .deletedService: "The request that deletes a Service also deletes its Endpoints."
            case .deletedOwner: "Its owner was deleted earlier."
            case .deletionEvent(let revision): "The Event at revision \(revision) says that it deleted this pod."
            case .emptiedNamespace: "This controller empties a namespace."
            case .garbageCollectorFinalizer: "The object waited for its finalizer."
            case .otherFinalizer: "Removing the last finalizer deletes an object without identifying the writer."
            case .stoppedContainers:
                "A deletion doesn't identify the writer. The kubelet confirms it when the containers have stopped."
            case .sameDeleteRequest: "One request ends the grace period and deletes the key."
            case .failedComparison: "A comparison doesn't identify the writer."
            case .probableRetry:
                "A comparison doesn't identify the writer. This one writes the key next, so it probably retried."
            case .hypothetical: "This write is hypothetical."
            }
        }
    }
}
